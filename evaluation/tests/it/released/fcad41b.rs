// Generated from rustdoc's JSON. Never edit it: what was released stays.
names!(evaluation: assessment check failover figure limit overlay report run series statistics verdict);
names!(evaluation::assessment: Assessment Tally assess);
members!(evaluation::assessment::Assessment:; judgement total by_operation failovers kinds checks limits series);
members!(evaluation::assessment::Tally:; offered ok failed unknown shed latencies send_errors);
names!(evaluation::check: ALL CheckReport CheckResult promise run_all);
members!(evaluation::check::CheckReport:; check required result operations);
names!(evaluation::check::CheckResult: Pass Fail Inconclusive);
members!(evaluation::check::CheckResult: name;);
names!(evaluation::failover: Baseline Elect Failover KindFigures Unavailable analyse kinds leaders node_list);
members!(evaluation::failover::Baseline:; from_s to_s goodput p99_ms);
names!(evaluation::failover::Elect: NotLeader Never After);
members!(evaluation::failover::Elect: ms;);
members!(evaluation::failover::Failover: figure victim; index kind target nodes asked_s injected_s healed_s leader_before elect
    unavailable unavailable_by_operation settled_s lost_work baseline until_s cut_off);
members!(evaluation::failover::KindFigures: figures; kind faults elect unavailable recover);
members!(evaluation::failover::Unavailable: ms;);
names!(evaluation::figure: Drawing Figure LEAST_FOR_ECDF MAX_TRACES PaintError Trace all overlay thousands trace_colour);
members!(evaluation::figure::Drawing:; height shapes);
members!(evaluation::figure::Figure:; name caption drawing png svg);
names!(evaluation::figure::PaintError: Font Backend Png);
members!(evaluation::figure::Trace:; letter label run assessment);
names!(evaluation::limit: LimitReport Windows evaluate);
members!(evaluation::limit::LimitReport:; text holds undecided value shown samples);
members!(evaluation::limit::Windows: contains of;);
names!(evaluation::overlay: Layer MAX_RUNS MIN_RUNS Made Overlay OverlayError file json make terminal);
members!(evaluation::overlay::Layer:; letter path run assessment);
members!(evaluation::overlay::Made:; overlay html);
names!(evaluation::overlay::OverlayError: Report Folder);
names!(evaluation::overlay::file: CSV HTML MARKDOWN);
names!(evaluation::overlay::json: render);
names!(evaluation::overlay::terminal: render);
names!(evaluation::report: FILES Made ReportError file make summary terminal write);
members!(evaluation::report::Made:; run assessment html);
names!(evaluation::report::ReportError: Run Figure Write);
names!(evaluation::report::file: FAILOVER FIGURES HTML MARKDOWN SUMMARY TIMESERIES);
names!(evaluation::report::summary: Check Counts Environment Fault Kind Limit Node OverFaults Quantiles Summary WithEach);
members!(evaluation::report::summary::Check:; name result operations required violations details);
members!(evaluation::report::summary::Counts:; offered ok failed unknown shed);
members!(evaluation::report::summary::Environment:; driver containers limits links version build started first_request_s machine
    nodes);
members!(evaluation::report::summary::Fault:; index kind target nodes injected_at_s healed_at_s elect_ms recover_ms lost_work);
members!(evaluation::report::summary::Kind:; kind n elect_ms recover_ms);
members!(evaluation::report::summary::Limit:; text holds undecided value shown samples);
members!(evaluation::report::summary::Node:; id client_address peer_address container log);
members!(evaluation::report::summary::OverFaults:; n endless p50 p90 p99 max);
members!(evaluation::report::summary::Quantiles:; p50 p90 p99 p999 max);
members!(evaluation::report::summary::Summary: of to_json; format run scenario seed commit verdict sentence reasons operations
    latency_ms send_error_ms faults fault_kinds stages checks limits environment);
names!(evaluation::report::terminal: render);
names!(evaluation::run: Exchange History HistoryError LogTail NodeLog Operation Phases RunDirectory RunError);
members!(evaluation::run::Exchange: is_ok is_unknown; op sent_ns done_ns call);
members!(evaluation::run::History:; operations exchanges);
names!(evaluation::run::HistoryError: Twice);
members!(evaluation::run::LogTail:; bytes lines whole);
members!(evaluation::run::NodeLog:; path tail);
members!(evaluation::run::Operation: done_s due_s is_setup latency_ns send_error_ns; kind due_ns outcome);
members!(evaluation::run::Phases: end_s is_warmup of rate_corners warmups;);
members!(evaluation::run::RunDirectory: after_warmup end_s from_parts measured node_ids of_stage open phases stage_names; scenario
    scenario_text manifest history events nodes stages readback logs);
names!(evaluation::run::RunError: NotARun Record Scenario History);
names!(evaluation::series: BUCKET_S Bucket buckets);
members!(evaluation::series::Bucket: rate; from_s offered ok failed unknown shed);
names!(evaluation::statistics: Distribution Latencies milliseconds nearest_rank);
members!(evaluation::statistics::Distribution: count endless quantile sorted;);
members!(evaluation::statistics::Latencies: count quantile_ms quantile_ns sorted_ns;);
names!(evaluation::verdict: EXIT_UNUSABLE Judgement Verdict judge);
members!(evaluation::verdict::Judgement:; verdict reasons);
names!(evaluation::verdict::Verdict: Pass Fail Inconclusive);
members!(evaluation::verdict::Verdict: exit_code name;);
names!(loadgen: arrival cli cluster fault generator link observe photos record run scenario workload);
names!(loadgen::arrival: schedule);
names!(loadgen::cli: Cli Failure RunArgs main run_scenario);
names!(loadgen::cli::Failure: Unusable Interrupted);
members!(loadgen::cli::RunArgs:; scenario nodes trust keep_data);
names!(loadgen::cluster: Cluster ClusterError Description Detours DockerCluster Doing LinkNeeds OUTSIDE Outside ProcessCluster
    Security StartOptions child start);
members!(loadgen::cluster::Description:; containers limits links container_names);
members!(loadgen::cluster::Detours: around comes_through links routes;);
members!(loadgen::cluster::DockerCluster: engine_answers start;);
names!(loadgen::cluster::LinkNeeds: None Cuts Shapes Breaks);
members!(loadgen::cluster::Outside: network plain; routes security operator);
members!(loadgen::cluster::ProcessCluster: start;);
names!(loadgen::cluster::Security: Plain Authority Fingerprint);
members!(loadgen::cluster::Security: network;);
members!(loadgen::cluster::StartOptions:; nodes founders folder program raft sealing links tls seed limits slow_disk keep_data);
names!(loadgen::cluster::child: NodeCommand main);
names!(loadgen::cluster::child::NodeCommand: Node Child Hold);
names!(loadgen::fault: FaultLog inject_all table);
members!(loadgen::fault::FaultLog:; events failures);
names!(loadgen::fault::table: Row table text);
members!(loadgen::fault::table::Row:; name does settings drivers unavailable);
names!(loadgen::generator: Behind CONNECTIONS Counts GenerateError Hearing InProcess Launched Launcher Order Processes
    REPORT_PERIOD Report SetUpError Speaking TalkError Task child clock fire serve wait_for_leader);
members!(loadgen::generator::Counts: ended; in_flight);
names!(loadgen::generator::GenerateError: Orphaned Talk NoTask Scenario Photos Tls Client SetUp Clock Timer Record);
members!(loadgen::generator::Launched:; orders reports);
names!(loadgen::generator::Order: Prepare Start Stop);
members!(loadgen::generator::Processes:; program);
names!(loadgen::generator::Report: Ready Late Counts Done Failed);
names!(loadgen::generator::SetUpError: NobodyLeads NotDone);
names!(loadgen::generator::TalkError: Broken Garbled);
members!(loadgen::generator::Task:; part scenario nodes routes security);
names!(loadgen::generator::child: GenerateArgs main);
names!(loadgen::generator::clock: ForeignClock instant_of machine_ns);
names!(loadgen::link: DirectedLink Lane Links Proxy Quality RETRANSMISSION Shape);
members!(loadgen::link::Links: all between change lane shape;);
members!(loadgen::link::Proxy: address start;);
members!(loadgen::link::Quality: HARMLESS; delay jitter loss resets rate);
members!(loadgen::link::Shape: is_cut is_reset quality restore worsen; cuts resets qualities);
names!(loadgen::observe: Observations Observer);
members!(loadgen::observe::Observations:; leaders samples);
members!(loadgen::observe::Observer: begin finish leadership;);
names!(loadgen::photos: Photo PhotoError Photos);
members!(loadgen::photos::Photo:; bytes digest name);
names!(loadgen::photos::PhotoError: Io NotAPhoto TooLarge SetTooLarge Empty);
members!(loadgen::photos::Photos: all built_in from_folder pick;);
names!(loadgen::record: Call Containers Event EventKind GrantState HistoryReader HistoryWriter ImageState LatencyLine LatencyLines
    LatencyLog Machine Manifest NodeLimits NodeManifest NodeReadback NodeSample Outcome Readback Record RecordError Reply STAGES
    StageSample file merge read_events read_node_samples read_stage_samples write_events write_node_samples write_stage_samples);
names!(loadgen::record::Call: Register Seal Discover View Grant);
members!(loadgen::record::Call: kind;);
members!(loadgen::record::Containers:; engine image image_bytes network subnet generators);
members!(loadgen::record::Event:; event fault node term invoked_s completed_s detail);
names!(loadgen::record::EventKind: Fault Heal Leader);
members!(loadgen::record::GrantState:; viewer left used);
members!(loadgen::record::HistoryReader: open;);
members!(loadgen::record::HistoryWriter: append create finish;);
members!(loadgen::record::ImageState:; image owner digest grants);
members!(loadgen::record::LatencyLine:; interval kind outcome histogram);
members!(loadgen::record::LatencyLines: of;);
members!(loadgen::record::LatencyLog: add create finish record;);
members!(loadgen::record::Machine:; os kernel cpu cores memory_bytes);
members!(loadgen::record::Manifest: EXISTING read write; format name scenario seed driver version commit build started load_s
    users interrupted complete machine nodes containers limits links first_request_s generators);
members!(loadgen::record::NodeLimits:; cpus memory_bytes disk_bytes);
members!(loadgen::record::NodeManifest:; id client_address peer_address container log);
members!(loadgen::record::NodeReadback:; node applied hash users images);
members!(loadgen::record::NodeSample:; at_s node cpu_percent memory_bytes health_score tasks_active tasks_queued term leader
    applied);
names!(loadgen::record::Outcome: Ok Failed Unknown);
members!(loadgen::record::Outcome: kind;);
members!(loadgen::record::Readback: read write; nodes silent);
names!(loadgen::record::Record: Invoke Complete Shed);
members!(loadgen::record::Record: at_ns op;);
names!(loadgen::record::RecordError: Io Malformed);
names!(loadgen::record::Reply: Registered Sealed Listed Viewed Refused Granted);
members!(loadgen::record::StageSample:; node stage count p50_us p99_us max_us);
names!(loadgen::record::file: EVENTS HISTORY LATENCY MANIFEST NODES READBACK SCENARIO STAGES);
names!(loadgen::run: GeneratorError RunError RunOptions Tally Team make_folder run);
names!(loadgen::run::GeneratorError: Launch Failed Ended Silent Late Talk);
names!(loadgen::run::RunError: Scenario Folder Record Cluster Tls Client SetUp Generator NotOurs NoInside Interrupted);
members!(loadgen::run::RunOptions:; scenario name out nodes program keep_data);
members!(loadgen::run::Tally: total;);
members!(loadgen::run::Team: assemble finish start tally;);
names!(loadgen::scenario: Arrival Chaos Cluster Comparison Cut Direction Driver FailoverFigure Fault FaultKind HistoryCheck Images
    Limit LimitError Load Metric NodeLimits OperationKind Origin OutcomeKind Pass Reach Scenario ScenarioError SlowDisk SplitError
    Stage Target When Window);
names!(loadgen::scenario::Arrival: Poisson Constant);
members!(loadgen::scenario::Arrival: name;);
members!(loadgen::scenario::Chaos:; between every heal faults);
members!(loadgen::scenario::Cluster:; nodes driver tls limits slow_disk);
names!(loadgen::scenario::Comparison: Less AtMost Equal AtLeast Greater);
members!(loadgen::scenario::Comparison: holds;);
names!(loadgen::scenario::Cut: Silent Reset);
members!(loadgen::scenario::Cut: ALL name;);
names!(loadgen::scenario::Direction: Out In);
members!(loadgen::scenario::Direction: ALL name;);
names!(loadgen::scenario::Driver: Process Docker);
members!(loadgen::scenario::Driver: ALL name;);
names!(loadgen::scenario::FailoverFigure: Elect Unavailable Recover LostWork);
members!(loadgen::scenario::Fault:; at spread when kind target heal);
names!(loadgen::scenario::FaultKind: Kill Stop Restart Pause Throttle DiskFull Replace Ignore Partition Halves OneWay Bridge
    Flapping Link);
members!(loadgen::scenario::FaultKind: EACH strikes_one;);
names!(loadgen::scenario::HistoryCheck: NoLostAck Quota Converged);
members!(loadgen::scenario::HistoryCheck: ALL name;);
names!(loadgen::scenario::Images: Photos Folder);
members!(loadgen::scenario::Limit: parse; text metric comparison value window);
members!(loadgen::scenario::LimitError:; wrong expected);
members!(loadgen::scenario::Load: MAX_GENERATORS can_be_split length rate_at stage_at; clients generators from arrival
    max_in_flight timeout stages mix images);
names!(loadgen::scenario::Metric: Fault Faults Elections OkRatio Count Latency);
members!(loadgen::scenario::NodeLimits:; cpus memory_bytes disk_bytes);
names!(loadgen::scenario::OperationKind: Register Seal Discover View Grant);
members!(loadgen::scenario::OperationKind: ALL name;);
names!(loadgen::scenario::Origin: Outside Inside);
members!(loadgen::scenario::Origin: ALL name;);
names!(loadgen::scenario::OutcomeKind: Ok Failed Unknown Shed);
members!(loadgen::scenario::OutcomeKind: ALL name;);
members!(loadgen::scenario::Pass:; history limits);
names!(loadgen::scenario::Reach: All Nodes);
members!(loadgen::scenario::Reach: ALL name;);
members!(loadgen::scenario::Scenario: load parse settle to_toml; seed cluster load faults chaos pass);
names!(loadgen::scenario::ScenarioError: Read Invalid Unavailable NotOnLoopback NoInside);
members!(loadgen::scenario::SlowDisk:; node sync);
members!(loadgen::scenario::SplitError:; generators expected);
members!(loadgen::scenario::Stage: operations rate_at; length rate_from rate_to warmup);
names!(loadgen::scenario::Target: Leader Random Node Minority Majority All);
members!(loadgen::scenario::Target: count;);
names!(loadgen::scenario::When: Due);
members!(loadgen::scenario::When: ALL name Whole;);
names!(loadgen::scenario::Window: Measured Steady);
names!(loadgen::workload: Done NoSuchPart Part Plan Planned Prepared World);
members!(loadgen::workload::Done:; outcome at);
members!(loadgen::workload::Part: WHOLE all has index share users;);
members!(loadgen::workload::Plan: draw; set_up load);
members!(loadgen::workload::Planned:; op due_ns kind user draw);
members!(loadgen::workload::Prepared: call choose perform register;);
members!(loadgen::workload::World: new users;);
names!(veil: balance cli client consensus directory identity node peer seal stego wire);
names!(veil::balance: HealthSample HealthTable);
members!(veil::balance::HealthSample: score; cpu_percent memory_bytes active queued workers latency_ms);
members!(veil::balance::HealthTable: assign report;);
names!(veil::cli: Cli cluster describe health init_tracing lifeline node run trust);
names!(veil::cli::cluster: AddNodeArgs ClusterCommand InitArgs RenewArgs run);
names!(veil::cli::cluster::ClusterCommand: Init Renew AddNode AddKey Rewrap DropKey);
names!(veil::cli::health: HealthArgs run);
members!(veil::cli::health::HealthArgs:; config);
names!(veil::cli::lifeline: end_with_parent);
names!(veil::cli::node: NodeArgs run);
members!(veil::cli::node::NodeArgs:; config);
names!(veil::cli::trust: Access TrustArgs);
names!(veil::cli::trust::Access: Plain Tls);
members!(veil::cli::trust::TrustArgs: authority_file read; ca fingerprint operator plain);
names!(veil::client: AskError Client ClientError Credential Keys NewSession Online Opened Sealed Staleness);
names!(veil::client::AskError: Call Service Protocol);
members!(veil::client::Client: acknowledge add_member answer_join answer_request ask_for_views ask_to_join block create_group
    describe draw_token dump end_session end_sessions go_online group_images group_members groups groups_of hash_of image
    images_of in_session inbox join_requests keys leader leadership leave_group list locate log_in members nodes online open_view
    owned reading_stale register remove_from_group remove_member renew request_id requests restore rewrap seal session sessions
    set_grant set_group_grant set_key set_password set_role status transfer_leadership users_of views watch_leadership withdraw
    write_stages;);
names!(veil::client::ClientError: Refused BadOriginal TimedOut Protocol Membership Presence Rewrap Transfer NotProven
    TooManyAttempts);
names!(veil::client::Credential: Password Key);
members!(veil::client::Keys:; cluster finder);
members!(veil::client::NewSession:; token device lifetime_ms);
members!(veil::client::Online: leave;);
members!(veil::client::Opened:; key views_left revision);
members!(veil::client::Sealed:; image png);
members!(veil::client::Staleness: at_most;);
names!(veil::consensus: BarrierError COMMAND_LIMIT ChangeError Consensus Disk DiskId Folder Identity PROPOSAL_LIMIT PeerAnswer
    PeerRequest Progress ProposeError RaftMessage SegmentFile Segments SlowDisk SnapshotPiece Stage StageHistogram Stages
    StartError Timing TransferFailure TypeConfig log);
names!(veil::consensus::BarrierError: NotLeader Unconfirmed);
names!(veil::consensus::ChangeError: NotLeader Refused);
members!(veil::consensus::Consensus: add_member age answer directory failed hand_over leader_barrier leader_silence leadership
    lose members progress propose read_barrier remove_member roles stages start stop take_part transfer;);
members!(veil::consensus::DiskId: new;);
members!(veil::consensus::Identity:; node disk empty);
names!(veil::consensus::PeerAnswer: Append Vote TransferLeader Snapshot MoreSnapshot Proposed Identity Held Failed ReadIndex);
names!(veil::consensus::PeerRequest: Raft Propose Greet Hold ReadIndex);
members!(veil::consensus::Progress:; last_log applied snapshot);
names!(veil::consensus::ProposeError: NotLeader Busy);
names!(veil::consensus::RaftMessage: Append Vote PreVote TransferLeader Snapshot);
members!(veil::consensus::SlowDisk: new;);
members!(veil::consensus::SnapshotPiece:; vote transfer offset bytes last);
names!(veil::consensus::Stage: Frame Propose Append Fsync Replicate Commit Apply Answer);
members!(veil::consensus::Stage: ALL name;);
members!(veil::consensus::StageHistogram:; stage count sum buckets);
members!(veil::consensus::Stages: histograms record times;);
names!(veil::consensus::StartError: Log Damaged Config Stopped);
members!(veil::consensus::Timing:; heartbeat lease snapshot_every);
names!(veil::consensus::TransferFailure: NotLeader Refused Stopped);
names!(veil::consensus::log: Closed Damage Journal LogError LogStore Record SEGMENT State);
names!(veil::consensus::log::Damage: Head Format Length Content Sense Missing Gap);
members!(veil::consensus::log::Journal: flush open push state;);
names!(veil::consensus::log::LogError: Io Damaged);
members!(veil::consensus::log::LogStore: disk open;);
names!(veil::consensus::log::Record: Disk Vote Committed Purged Last Entry Continued);
members!(veil::consensus::log::State:; disk vote committed purged last);
names!(veil::directory: About Acknowledge Action Actor Answer AnswerJoin AnswerRequest Ask AskForViews AskRecord AskToJoin Backup
    BackupError Caller Command CreateGroup DUMP_VERSION Describe Directory Effect EndSession EndSessions Grant GrantRecord Group
    GroupName GroupRecord Hex Image ImageDetails ImageId ImageRecord InboxPage InboxRecord InvalidId InvalidName JoinRecord
    LeaveGroup Listing LogIn MAX_ADMINS MAX_ASKS MAX_DESCRIPTION_LEN MAX_DEVICE_LEN MAX_GRANTS MAX_GROUPS MAX_GROUP_GRANTS
    MAX_GROUP_IMAGES MAX_JOIN_REQUESTS MAX_MEMBERS MAX_NOTE_LEN MAX_NOTICES MAX_RECORDS MAX_REWRAPPED MAX_SESSIONS MAX_SESSION_MS
    MAX_TITLE_LEN MAX_VIEWS MAX_WEIGHT Mailbox MemberRecord Membership Notice NoticeRecord OpenView PAGE_LIMIT Place Posted Query
    REQUEST_WINDOW_MS Record RecordImage Refusal Register RemoveMember Renew RequestId Restore Rewrap Role Session SetGrant
    SetGroupGrant SetKey SetPassword SetRole SettingsRecord User UserName UserRecord VIEWS_KEPT View ViewRecord Wish Withdraw);
members!(veil::directory::About:; title description);
members!(veil::directory::Acknowledge:; user upto);
names!(veil::directory::Action: Register RecordImage OpenView SetGrant LogIn Renew EndSession EndSessions SetPassword SetKey
    Rewrap CreateGroup AskToJoin AnswerJoin LeaveGroup RemoveMember SetRole SetGroupGrant Describe Withdraw AskForViews
    AnswerRequest Acknowledge Restore);
names!(veil::directory::Actor: Session Operator Node);
members!(veil::directory::Actor: Stranger;);
members!(veil::directory::AnswerJoin:; admin group user accept);
members!(veil::directory::AnswerRequest:; owner image user views);
members!(veil::directory::Ask:; views note asked_ms);
members!(veil::directory::AskForViews:; user image views note);
members!(veil::directory::AskRecord:; user views note asked_ms);
members!(veil::directory::AskToJoin:; user group);
members!(veil::directory::Backup: into_portions parse; version taken_ms settings users groups images inboxes consistent);
names!(veil::directory::BackupError: Malformed Version);
names!(veil::directory::Caller: User Operator Node);
members!(veil::directory::Caller: into_user Stranger;);
members!(veil::directory::Command:; request at_ms actor action);
members!(veil::directory::CreateGroup:; user group);
members!(veil::directory::Describe:; owner image title description);
members!(veil::directory::Directory: apply authorise counts details dump group group_images groups groups_of has_answered hash
    identify image images inbox is_wrapped_under join_requests list members owned requests sessions user users views
    wrapped_under_older wrapping_key;);
names!(veil::directory::Effect: Registered Recorded Opened Granted LoggedIn SessionsEnded Rewrapped Done Restored);
members!(veil::directory::EndSession:; user session);
members!(veil::directory::EndSessions:; user keep);
members!(veil::directory::Grant:; left used);
members!(veil::directory::Group: admins; founded_ms members requests);
members!(veil::directory::GroupName: MAX_LEN as_str;);
members!(veil::directory::GroupRecord:; group founded_ms members requests);
members!(veil::directory::Hex:; 0);
members!(veil::directory::Image:; owner key media length digest revision grants owner_key group_grants about);
members!(veil::directory::ImageDetails:; image owner title description media length revision grants group_grants);
members!(veil::directory::ImageId:; 0);
members!(veil::directory::ImageRecord:; image owner owner_key title description media length digest wrapped_under wrapped_key
    revision grants group_grants views requests);
members!(veil::directory::InboxPage:; notices dropped);
members!(veil::directory::InboxRecord:; user last dropped last_dropped notices);
members!(veil::directory::JoinRecord:; user asked_ms);
members!(veil::directory::LeaveGroup:; user group);
members!(veil::directory::Listing:; image owner length views_left title);
members!(veil::directory::LogIn:; user session device lifetime_ms credentials);
members!(veil::directory::Mailbox:; last dropped last_dropped);
members!(veil::directory::MemberRecord:; user role joined_ms);
members!(veil::directory::Membership:; role joined_ms);
names!(veil::directory::Notice: Requested Granted Refused Withdrawn JoinRequested Joined JoinRefused Removed NowAdmin);
members!(veil::directory::NoticeRecord:; number posted);
members!(veil::directory::OpenView:; viewer image);
names!(veil::directory::Place: Settings Users Groups Images Inboxes);
members!(veil::directory::Posted:; at_ms notice);
names!(veil::directory::Query: List Users Images Hash Block Sessions Owned Views Requests Inbox Groups MyGroups GroupMembers
    JoinRequests GroupImages Dump);
names!(veil::directory::Record: Settings User Group Image Inbox);
members!(veil::directory::Record: next subject weight;);
members!(veil::directory::RecordImage:; owner key media length digest grants);
names!(veil::directory::Refusal: NameTaken UnknownUser UnknownImage NotOwner NoGrant QuotaUsedUp NoSession NotYou OperatorsOnly
    NodesOnly UnknownSession SessionTaken CredentialsChanged TooMuch RequestReused RequestOutOfTime GroupTaken UnknownGroup
    NotMember NotAdmin AlreadyMember NoJoinRequest LastAdmin OwnImage NoRequest TooLittle Unseen OtherRecord BadRecord OlderKey);
members!(veil::directory::Register:; user key password);
members!(veil::directory::RemoveMember:; admin group member);
members!(veil::directory::Renew:; user session lifetime_ms);
members!(veil::directory::RequestId: new unix_ms; 0);
members!(veil::directory::Restore:; records);
members!(veil::directory::Rewrap:; under keys);
names!(veil::directory::Role: Member Admin);
members!(veil::directory::Session:; user device began_ms expires_ms);
members!(veil::directory::SetGrant:; owner image viewer views);
members!(veil::directory::SetGroupGrant:; owner image group views);
members!(veil::directory::SetKey:; user key credentials keep);
members!(veil::directory::SetPassword:; user password credentials keep);
members!(veil::directory::SetRole:; admin group member role);
members!(veil::directory::SettingsRecord:; wrapping_key);
members!(veil::directory::User:; registered_ms key password credentials);
members!(veil::directory::UserName: MAX_LEN as_str;);
members!(veil::directory::UserRecord:; user registered_ms key password_hash credentials);
members!(veil::directory::View:; viewer at_ms);
members!(veil::directory::ViewRecord:; number viewer at_ms);
names!(veil::directory::Wish: Action Query Seal User Cluster);
members!(veil::directory::Withdraw:; owner image);
names!(veil::identity: Authority AuthorityError AuthorityPem BadChallenge CHALLENGE_LIFETIME_MS Challenge ClusterKeys FIRST_KEY
    FinderKey Fingerprint InvalidFingerprint InvalidKey InvalidPassword Issued KeyNumber KeyPair KeyRing NODE_NAME OPERATOR_NAME
    Password PasswordHash PublicKey Purpose Role SIGNATURE_LEN SessionId SessionToken Validity WrapError WrappedKey);
members!(veil::identity::Authority: certificate from_pem to_pem;);
names!(veil::identity::AuthorityError: Certificate Key Mismatch Make);
members!(veil::identity::AuthorityPem:; certificate key);
names!(veil::identity::BadChallenge: NotOurs OutOfTime);
members!(veil::identity::Challenge: answer is_answered_by;);
members!(veil::identity::ClusterKeys: challenge check_challenge drop_key finder from_secret from_text public ring sign to_text;);
members!(veil::identity::FinderKey: as_bytes;);
members!(veil::identity::Fingerprint: of;);
members!(veil::identity::Issued:; certificate key);
members!(veil::identity::KeyPair: from_seed from_text public seed sign to_text;);
members!(veil::identity::KeyRing: disagrees_with numbers unwrap wrap;);
members!(veil::identity::Password: MAX_LEN MIN_LEN;);
members!(veil::identity::PasswordHash: new of_nobody verifies;);
members!(veil::identity::PublicKey: as_bytes from_bytes verifies;);
names!(veil::identity::Purpose: LogIn SetPassword SetKey);
names!(veil::identity::Role: Node Operator);
members!(veil::identity::SessionId: as_bytes;);
members!(veil::identity::SessionToken: from_bytes from_text id to_text;);
members!(veil::identity::Validity:; from length);
names!(veil::identity::WrapError: NoSuchKey Damaged);
members!(veil::identity::WrappedKey:; under);
names!(veil::node: ConfigError Entropy Environment ExperimentConfig KeysRefused Listen Node NodeConfig NodeError RaftConfig Route
    SealingConfig SharedKeys TlsFileError TlsFiles UnixClock system_clock);
names!(veil::node::ConfigError: Io Syntax In Value NoClusterKey BadClusterKey);
members!(veil::node::Entropy: bits from_seed from_system;);
members!(veil::node::Environment:; clients http disk clock entropy keys raft_runtime);
members!(veil::node::ExperimentConfig: MAX_SYNC_DELAY; sync_delay);
names!(veil::node::KeysRefused: OtherCluster Differs InUse);
members!(veil::node::Listen:; client http);
members!(veil::node::Node: failed http member start stop take_keys;);
members!(veil::node::NodeConfig: check check_links cluster_keys load; id data cluster_key bootstrap shared_port plain listen tls
    members routes raft sealing experiment);
names!(veil::node::NodeError: Config Listen Raft Threads);
members!(veil::node::RaftConfig:; heartbeat lease snapshot_every);
members!(veil::node::Route:; to via);
members!(veil::node::SealingConfig:; threads queue);
members!(veil::node::SharedKeys: get new;);
names!(veil::node::TlsFileError: Io TooLong Content);
members!(veil::node::TlsFiles: keep_up load; certificate key authority);
names!(veil::peer: CopyError MAX_FILE_BYTES SealedCopy);
names!(veil::peer::CopyError: Io Seal TooLarge);
members!(veil::peer::SealedCopy: block bytes open read repair replace_block;);
names!(veil::seal: ContentKey Grants Lock MAX_HIDDEN_BYTES MAX_ORIGINAL_BYTES MAX_ORIGINAL_PIXELS Media Nonce Original
    PermissionBlock SALT_LEN Scratch SealError SealedFile SignedBlock Subject check_hidden check_replacement hidden_len hide
    reveal seal_image);
members!(veil::seal::ContentKey: OVERHEAD as_bytes commitment from_bytes;);
members!(veil::seal::Grants: is_empty len views_left;);
members!(veil::seal::Lock: decode of; len);
names!(veil::seal::Media: Png Jpeg);
members!(veil::seal::Media: extension;);
members!(veil::seal::Nonce: LEN; 0);
members!(veil::seal::Original: check; media width height);
members!(veil::seal::PermissionBlock: sign; image owner owner_key media original_len key_commitment nonce grants revision
    issued_ms cluster);
members!(veil::seal::Scratch: capacity;);
names!(veil::seal::SealError: Picture TooLarge BadBlock WrongKey Tampered OtherImage OlderBlock OtherCluster Forged
    WrongPassphrase);
members!(veil::seal::SealedFile: open read; block geometry header);
members!(veil::seal::SignedBlock: MAX_BYTES as_bytes decode is_consistent unverified verify;);
members!(veil::seal::Subject:; image owner owner_key media original_len digest key);
names!(veil::stego: Cover MAX_PIXELS Raster StegoError layout lsb png quality);
members!(veil::stego::Cover: decode prepared raster standard;);
members!(veil::stego::Raster: channels channels_mut height new resized width;);
names!(veil::stego::StegoError: NotPng Jpeg NoCover Unreadable CutOff DamagedChunk Animated TrailingData CutShort NothingHidden
    Recompressed OtherKind NewerVersion Damaged Interrupted BadField TooLarge DoesNotFit NotVerified);
names!(veil::stego::layout: BAND_ROWS BLOCK_CAPACITY Front Geometry HEADER_LEN Header Hidden Kind MAGIC MAX_SIDE MIN_WIDTH Patch
    Payload Plan SLOT_LEN START_LEN TAIL_LEN VERSION expected_psnr read rewrite write);
members!(veil::stego::layout::Front: block into_block len_of read recover replace; header);
members!(veil::stego::layout::Geometry: band bands capacity carrying_bands front_len front_rows height new row_bytes slot_rows
    stride width;);
members!(veil::stego::layout::Header: from_bytes to_bytes; kind density body_len body_crc rest_adler);
members!(veil::stego::layout::Hidden:; geometry header block body);
names!(veil::stego::layout::Kind: SealedImage Passphrase);
members!(veil::stego::layout::Kind: name;);
members!(veil::stego::layout::Patch:; at bytes);
members!(veil::stego::layout::Payload:; kind block body);
members!(veil::stego::layout::Plan: at new; geometry density file_len psnr);
names!(veil::stego::lsb: Density embed extract);
names!(veil::stego::lsb::Density: One Two Four);
members!(veil::stego::lsb::Density: ALL bits channels_per_byte from_bits;);
names!(veil::stego::png: JPEG SIGNATURE adler check_signature chunk decode dimensions pack);
names!(veil::stego::png::adler: Part);
members!(veil::stego::png::adler::Part: EMPTY extend of then; sum len);
names!(veil::stego::png::chunk: BEFORE_DATA Chunk OVERHEAD append begin check_all end read);
members!(veil::stego::png::chunk::Chunk:; kind data);
names!(veil::stego::png::pack: Effort Packer);
names!(veil::stego::png::pack::Effort: Fast Small);
members!(veil::stego::png::pack::Packer: pack;);
names!(veil::stego::quality: psnr);
names!(veil::wire: client codec connection connections frame links loopback server tls transport);
names!(veil::wire::client: ADD_PATIENCE_MAX_MS Answer Asked Change Consistency ImageSummary Leadership Member MemberError
    MemberRole NodeId NodeStatus OnlinePeer PresenceError Proof Reply Request RewrapError ServiceError StageTimes TransferError
    WATCH_PATIENCE_MS);
members!(veil::wire::client::Asked: stranger; session request);
names!(veil::wire::client::Change: Register OpenView SetGrant LogIn Renew EndSession EndSessions SetPassword SetKey CreateGroup
    AskToJoin AnswerJoin LeaveGroup RemoveMember SetRole SetGroupGrant Describe Withdraw AskForViews AnswerRequest Acknowledge
    Restore);
members!(veil::wire::client::Change: needs_proof;);
names!(veil::wire::client::Consistency: Linearizable Stale);
members!(veil::wire::client::ImageSummary: new; image owner digest grants);
members!(veil::wire::client::Leadership:; term leader);
members!(veil::wire::client::Member:; id client);
names!(veil::wire::client::MemberError: Unknown OtherAddress OtherDisk OtherNode Last NotCaughtUp);
members!(veil::wire::client::MemberError: UnderWay;);
members!(veil::wire::client::MemberRole:; member voter);
members!(veil::wire::client::NodeStatus:; node version leadership members applied last_log snapshot health users images
    wrapping_keys);
members!(veil::wire::client::OnlinePeer:; user session address offers);
names!(veil::wire::client::PresenceError: BadAddress TooManyOffers TooMany);
names!(veil::wire::client::Proof: Password Signature);
names!(veil::wire::client::Reply: Status Leadership Registered Opened Granted Worker Sealed Listing Users Images Hash Members
    MemberAdded MemberRemoved Keys Block Challenge LoggedIn SessionsEnded Sessions Heard Online Rewrapped Done Restored Image
    Views Requests Inbox Groups MyGroups GroupMembers JoinRequests Dump Stale WriteStages);
names!(veil::wire::client::Request: Status WatchLeadership Execute AssignWorker Seal Read Members AddMember RemoveMember Keys
    Challenge Announce Heartbeat Leave Online Locate Rewrap TransferLeadership WriteStages);
members!(veil::wire::client::Request: patience_ms payload;);
names!(veil::wire::client::RewrapError: KeyMissing Silent);
names!(veil::wire::client::ServiceError: NotLeader Busy Refused BadOriginal Internal Membership NotProven TooManyAttempts Presence
    Rewrap Behind Transfer);
members!(veil::wire::client::StageTimes:; stage count p50_us p99_us max_us);
names!(veil::wire::client::TransferError: Unknown NoVote LeadsAlready Alone NotCaughtUp NotTaken Elsewhere);
names!(veil::wire::codec: CodecError MAX_VALUE check_shortest decode encode encode_into);
names!(veil::wire::codec::CodecError: Encode TooLarge Decode LongForm Trailing);
names!(veil::wire::connection: CallError Connection);
names!(veil::wire::connection::CallError: Connect Lost);
names!(veil::wire::connections: Connections Entering);
members!(veil::wire::connections::Connections: limit open up_to;);
members!(veil::wire::connections::Entering: enter;);
names!(veil::wire::frame: CLIENT_FRAME_LIMIT Envelope FrameStream Hello Link PEER_FRAME_LIMIT PROTOCOL_VERSION WireError
    from_frame handshake to_frame);
members!(veil::wire::frame::Hello:; link);
names!(veil::wire::frame::Link: Client Peer);
members!(veil::wire::frame::Link: frame_limit;);
names!(veil::wire::frame::WireError: Dial Io Codec Closed NotVeil Version Link GivenUp Crowded Silent);
names!(veil::wire::links: Links);
names!(veil::wire::loopback: Loopback is_loopback);
members!(veil::wire::loopback::Loopback:; 0);
names!(veil::wire::server: Caller Service accept serve);
members!(veil::wire::server::Caller:; address standing connection);
names!(veil::wire::tls: AuthorityCertificate Certificate KnownNodes NodeTls Tls TlsError Trust Untrusted);
members!(veil::wire::tls::AuthorityCertificate: fingerprint from_pem;);
members!(veil::wire::tls::Certificate: check_node from_pem;);
members!(veil::wire::tls::NodeTls: authority new show shown;);
members!(veil::wire::tls::Tls: client clients peers;);
names!(veil::wire::tls::TlsError: Certificate Key Mismatch Untrusted Refused Verifier);
names!(veil::wire::tls::Trust: Authority Fingerprint FirstUse);
names!(veil::wire::tls::Untrusted: Fingerprint Changed NoAuthority Invalid Role);
names!(veil::wire::transport: BoxedStream Listener Network Opening Pipes Standing Stream Tcp bind);
names!(veil::wire::transport::Standing: Unchecked Operator Node);
members!(veil::wire::transport::Standing: Anonymous;);
members!(veil::wire::transport::Tcp:; shared_port routes);
