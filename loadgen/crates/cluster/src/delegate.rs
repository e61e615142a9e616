//! Lets a released cluster type wrap the driver that has replaced it.

/// Implements [`Cluster`](crate::Cluster) for a type by passing every call on to one of its fields.
#[macro_export]
macro_rules! delegate_cluster {
    ($wrapper:ty, $field:tt) => {
        const _: () = {
            use std::{path::PathBuf, sync::Arc, time::Duration};

            use futures_util::future::BoxFuture;
            use veil_types::{Member, NodeId};
            use $crate::{access::NodeAccess, link::*, pool::Launcher, *};

            impl NodeControl for $wrapper {
                $crate::delegate_cluster! { @ $field
                    kill(node: NodeId) -> DriverFuture<'_>;
                    stop(node: NodeId) -> DriverFuture<'_>;
                    restart(node: NodeId) -> DriverFuture<'_>;
                    pause(node: NodeId) -> DriverFuture<'_>;
                    resume(node: NodeId) -> DriverFuture<'_>;
                    wipe(node: NodeId) -> DriverFuture<'_>;
                    throttle(node: NodeId, share: Option<f64>) -> DriverFuture<'_>;
                }
            }

            impl LinkControl for $wrapper {
                fn change_links<'a>(
                    &'a self,
                    links: &'a [DirectedLink],
                    change: &'a (dyn Fn(&mut Shape) + Sync),
                ) -> DriverFuture<'a> {
                    self.$field.change_links(links, change)
                }

                $crate::delegate_cluster! { @ $field
                    shape(link: DirectedLink) -> Shape;
                    comes_through(from: NodeId, to: NodeId) -> DriverFuture<'_, Option<Duration>>;
                    drop_connections(link: DirectedLink, is_reset: bool) -> DriverFuture<'_>;
                    traffic(link: DirectedLink) -> BoxFuture<'_, Option<Traffic>>;
                    bypass(link: DirectedLink) -> BoxFuture<'_, Option<String>>;
                }
            }

            impl Cluster for $wrapper {
                $crate::delegate_cluster! { @ $field
                    members() -> &[Member];
                    processes(node: NodeId) -> BoxFuture<'_, Option<usize>>;
                    take_effects(node: NodeId) -> BoxFuture<'_, Vec<evidence::Observation>>;
                    disks() -> Option<&dyn DiskControl>;
                    programs() -> Option<&dyn ProgramControl>;
                    access() -> NodeAccess;
                    inside(folders: Vec<PathBuf>) -> Option<Box<dyn Launcher>>;
                    states() -> Option<Arc<dyn NodeStates>>;
                    usage(node: NodeId) -> BoxFuture<'_, Option<Usage>>;
                    out_of_memory() -> BoxFuture<'_, Vec<NodeId>>;
                    crash() -> Option<Crash>;
                    describe() -> Description;
                    end() -> BoxFuture<'_, ()>;
                }
            }

            // Released as `Drop`. The field cleans up.
            impl Drop for $wrapper {
                fn drop(&mut self) {}
            }
        };
    };
    (@ $field:tt $($name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            self.$field.$name($($argument),*)
        })*
    };
}
