//! The labels under which requests are counted.

use veil_directory::{
    Change, Query,
    extension::{ExtensionCommand, ExtensionQuery},
};
use veil_wire::client::{
    Answer, Request, ServiceError, extension::ExtensionRequest, rendezvous::RendezvousRequest,
};

/// An enumeration of labels, with the name of each.
macro_rules! labels {
    ($(#[$doc:meta])* $label:ident { $($variant:ident = $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum $label { $($variant,)* }

        impl $label {
            /// In the order of their numbers.
            pub(crate) const ALL: &[Self] = &[$(Self::$variant,)*];

            pub(crate) fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
}

labels! {
    /// Requests other than changes of the directory and questions to it, which have their own names.
    Service {
        Status = "status",
        Watch = "watch",
        Assign = "assign",
        Seal = "seal",
        Members = "members",
        AddMember = "add_member",
        AddLearner = "add_learner",
        RemoveMember = "remove_member",
        Keys = "keys",
        Challenge = "challenge",
        Announce = "announce",
        Heartbeat = "heartbeat",
        Leave = "leave",
        Online = "online",
        Locate = "locate",
        Rewrap = "rewrap",
        WriteStages = "write_stages",
        TransferLeadership = "transfer_leadership",
        CheckKeys = "check_keys",
        Holders = "holders",
        AwaitNews = "await_news",
        AssignTask = "assign_task",
        AwaitTask = "await_task",
        EndTasks = "end_tasks",
        Tasks = "tasks",
        Coordinator = "coordinator",
        ElectionCost = "election_cost",
        Working = "working",
        Versions = "versions",
        Timing = "timing",
        Overdue = "overdue",
        AwaitSignals = "await_signals",
        CallBack = "call_back",
        Recipients = "recipients",
        Inventory = "inventory",
    }
}

labels! {
    /// How a request was answered.
    Outcome {
        Ok = "ok",
        NotLeader = "not_leader",
        Busy = "busy",
        Behind = "behind",
        NotProven = "not_proven",
        TooManyAttempts = "too_many_attempts",
        Refused = "refused",
        BadOriginal = "bad_original",
        Unknown = "unknown",
        Unconfirmed = "unconfirmed",
        Internal = "internal",
        Clock = "clock",
    }
}

/// The labels of all kinds of requests.
pub(crate) fn kinds() -> impl Iterator<Item = &'static str> {
    let services = Service::ALL.iter().map(|service| service.name());
    services.chain([Change::NAMES, Query::NAMES, ExtensionCommand::NAMES, ExtensionQuery::NAMES].concat())
}

/// The label of a request.
pub(crate) fn kind_of(request: &Request) -> &'static str {
    let service = match request {
        Request::Execute { change, .. } => return change.name(),
        Request::Read { query, .. } => return query.name(),
        Request::Extension(ExtensionRequest::Execute(_, command)) => return command.name(),
        Request::Extension(ExtensionRequest::Read(query)) => return query.name(),
        Request::Extension(ExtensionRequest::Inventory(_)) => Service::Inventory,
        Request::Extension(ExtensionRequest::Rendezvous(request)) => match **request {
            RendezvousRequest::AwaitSignals(_) => Service::AwaitSignals,
            RendezvousRequest::CallBack(_) => Service::CallBack,
            RendezvousRequest::Recipients(_) => Service::Recipients,
        },
        Request::Status => Service::Status,
        Request::WriteStages => Service::WriteStages,
        Request::WatchLeadership { .. } => Service::Watch,
        Request::AssignWorker { .. } => Service::Assign,
        Request::Seal { .. } => Service::Seal,
        Request::Members => Service::Members,
        Request::CheckKeys { .. } => Service::CheckKeys,
        Request::AddMember { .. } => Service::AddMember,
        Request::AddLearner { .. } => Service::AddLearner,
        Request::RemoveMember { .. } => Service::RemoveMember,
        Request::Keys => Service::Keys,
        Request::Challenge => Service::Challenge,
        Request::Announce { .. } => Service::Announce,
        Request::Heartbeat => Service::Heartbeat,
        Request::Leave => Service::Leave,
        Request::Online { .. } => Service::Online,
        Request::Locate { .. } => Service::Locate,
        Request::Rewrap => Service::Rewrap,
        Request::Holders { .. } => Service::Holders,
        Request::AwaitNews { .. } => Service::AwaitNews,
        Request::AssignTask { .. } => Service::AssignTask,
        Request::AwaitTask { .. } => Service::AwaitTask,
        Request::EndTasks { .. } => Service::EndTasks,
        Request::Tasks => Service::Tasks,
        Request::Coordinator => Service::Coordinator,
        Request::ElectionCost => Service::ElectionCost,
        Request::Versions => Service::Versions,
        Request::Timing => Service::Timing,
        Request::Overdue => Service::Overdue,
        Request::Working => Service::Working,
        Request::TransferLeadership { .. } => Service::TransferLeadership,
    };
    service.name()
}

impl Outcome {
    pub(crate) fn of(answer: &Answer) -> Self {
        match answer {
            Ok(_) => Self::Ok,
            Err(ServiceError::NotLeader(_)) => Self::NotLeader,
            Err(ServiceError::Busy { .. }) => Self::Busy,
            Err(ServiceError::Behind) => Self::Behind,
            Err(ServiceError::NotProven) => Self::NotProven,
            Err(ServiceError::TooManyAttempts { .. } | ServiceError::TooManyRegistrations { .. }) => {
                Self::TooManyAttempts
            }
            Err(
                ServiceError::Refused(_)
                | ServiceError::Declined(_)
                | ServiceError::Membership(_)
                | ServiceError::Presence(_)
                | ServiceError::Rewrap(_)
                | ServiceError::Transfer(_),
            ) => Self::Refused,
            Err(ServiceError::BadOriginal(_)) => Self::BadOriginal,
            Err(ServiceError::OutcomeUnknown(_)) => Self::Unknown,
            Err(ServiceError::Unconfirmed(_)) => Self::Unconfirmed,
            Err(ServiceError::Internal(_)) => Self::Internal,
            Err(ServiceError::Clock(_)) => Self::Clock,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = include_str!("../../../../../docs/operating/monitoring.md");

    #[test]
    fn the_page_about_monitoring_has_a_row_for_every_outcome() {
        let (_, table) = PAGE.split_once("| `outcome` | meaning |").unwrap();
        for outcome in Outcome::ALL {
            let row = format!("| `{}` |", outcome.name());
            assert!(table.lines().any(|line| line.starts_with(&row)), "{row} is missing");
        }
    }
}
