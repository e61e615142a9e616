// Generated from rustdoc's JSON. Never edit it: what was released stays.
names!(evaluation: assessment check ci experiment failover figure foreign_text gate heat_map history inference limit overlay
    quantile_line quantity regress report run series simulate statistics verdict);
names!(evaluation::assessment: Assessment Tally assess);
members!(evaluation::assessment::Assessment:; judgement total by_operation failovers kinds checks limits series caveat);
members!(evaluation::assessment::Tally:; offered ok failed unknown shed latencies send_errors);
names!(evaluation::check: CheckReport CheckResult invariants promise run_all);
members!(evaluation::check::CheckReport:; check required result operations effort);
names!(evaluation::check::CheckResult: Pass Fail Inconclusive);
members!(evaluation::check::CheckResult: name;);
names!(evaluation::ci: Case JunitError Outcome Suite ensure_writable of_run tell);
members!(evaluation::ci::Case:; name outcome);
names!(evaluation::ci::Outcome: Passed Failed Undecided Skipped);
members!(evaluation::ci::Outcome: of;);
members!(evaluation::ci::Suite:; name verdict cases);
names!(evaluation::experiment: Made ResumeArgs begin is_experiment make report resume);
members!(evaluation::experiment::Made:; html verdict suites);
names!(evaluation::failover: Again Baseline Elect Failover Gap KindFigures Noise Recover Stretch Unavailable analyse disturbed
    kinds node_list words);
names!(evaluation::failover::Again: Answered NotSeen NobodyAsked);
members!(evaluation::failover::Baseline:; from_s to_s goodput p99_ms);
names!(evaluation::failover::Elect: NotLeader Never After);
members!(evaluation::failover::Elect: ms;);
members!(evaluation::failover::Failover: figure is_at_healing is_distinguishable main_stretch stretches victim worst_stretch;
    index kind target nodes asked_s injected_s healed_s leader_before elect unavailable healing unavailable_by_operation
    longest_gap mean_gap_ms recover settle again settled_s lost_work caught_up_ms baseline until_s cut_off);
members!(evaluation::failover::Gap: ms; from_s to_s open_ended);
members!(evaluation::failover::KindFigures: figures; kind faults distinguishable unknown elect unavailable unavailable_at_most
    noise healing recover recover_undecided longest_gap);
members!(evaluation::failover::Noise: is_exceeded_by of; latest worst times length_s of_s ongoing);
names!(evaluation::failover::Recover: After Never Undecided);
members!(evaluation::failover::Recover: ms;);
members!(evaluation::failover::Stretch: at_least_ms at_most_ms before is_endless nothing; last_answer_s from_s to_s next_answer_s
    open_ended);
members!(evaluation::failover::Unavailable: at_least_ms at_most_ms figure_ms is_distinguishable nobody_waited; stretch noise);
names!(evaluation::failover::words: at_fault caught_up elect fault_name healed healing longest_noise noise recover unavailable
    what_happened);
names!(evaluation::figure: Drawing Figure LEAST_FOR_ECDF Line LoadPoint MAX_TRACES NodeTasks PaintError Trace all experiment
    overlay trace_colour);
members!(evaluation::figure::Drawing:; height shapes);
members!(evaluation::figure::Figure:; name caption drawing png svg);
members!(evaluation::figure::Line:; letter label points outages medians tasks);
members!(evaluation::figure::LoadPoint:; offered answered p50_ms p99_ms);
members!(evaluation::figure::NodeTasks:; node tasks);
names!(evaluation::figure::PaintError: Font Backend TooHigh Png);
members!(evaluation::figure::Trace:; letter label run assessment);
names!(evaluation::foreign_text: cell json line lines);
names!(evaluation::gate: ALPHA Decision Finding Limits Looks MIN_LIMIT Metric MetricError Numbers Row SetError Sides decide
    expected facts identify read_run read_set require run_folders show unexpected unlike);
members!(evaluation::gate::Decision: add_unpaired; verdict reasons notes rows elections p pairs worst);
names!(evaluation::gate::Finding: Holds Regressed Undecided);
members!(evaluation::gate::Finding: name;);
members!(evaluation::gate::Limits: of of_exact parse;);
members!(evaluation::gate::Looks:; each scenarios);
names!(evaluation::gate::Metric: Goodput Answered Tail Median Processor Memory Entries Messages Syncs Bytes Outage LongOutage);
members!(evaluation::gate::Metric: all is_count unit worsening;);
names!(evaluation::gate::MetricError: Unknown NoLimit Range BelowNoise);
members!(evaluation::gate::Numbers: is_simulated of; run scenario commit started facts values outages elections violations blind
    limits interrupted caveat);
members!(evaluation::gate::Row: interval; metric base head worse limit finding);
names!(evaluation::gate::SetError: List Empty TooMany Run);
members!(evaluation::gate::Sides: of; pairs alone unpaired_heads);
names!(evaluation::gate::show: as_markdown json suite text verdict);
names!(evaluation::heat_map: HeatMap HeatMapColumn LOWEST_MS ROWS ROWS_A_DECADE edge_ms);
members!(evaluation::heat_map::HeatMap: add new used_rows; width_s columns);
members!(evaluation::heat_map::HeatMapColumn:; answered unanswered);
names!(evaluation::history: HistoryTableError append);
names!(evaluation::history::HistoryTableError: Run Record Table Write);
names!(evaluation::inference: CONFIDENCE Estimate Interval centre geometric_mean mean more_often more_runs noise quantile
    quantile_ratio smallest_change);
members!(evaluation::inference::Estimate:; value low high p);
members!(evaluation::inference::Interval: up_to; value bounds);
names!(evaluation::limit: LimitReport evaluate);
names!(evaluation::overlay: Facts Layer MAX_RUNS MIN_RUNS Made Overlay OverlayError file json make settings terminal);
members!(evaluation::overlay::Layer:; letter path run assessment);
members!(evaluation::overlay::Made:; overlay html);
names!(evaluation::overlay::OverlayError: Report Folder);
names!(evaluation::overlay::file: CSV HTML MARKDOWN);
names!(evaluation::overlay::json: render);
names!(evaluation::overlay::terminal: render);
names!(evaluation::quantile_line: Maker QuantileLine);
members!(evaluation::quantile_line::Maker: add finish new;);
members!(evaluation::quantile_line::QuantileLine: points; width_s values);
names!(evaluation::regress: JudgingArgs RegressArgs compare main);
names!(evaluation::report: FILES Made ReportError file make summary terminal write);
members!(evaluation::report::Made:; run assessment html);
names!(evaluation::report::ReportError: Run Figure Link Write);
names!(evaluation::report::file: FAILOVER FIGURES HTML MARKDOWN SUMMARY TIMESERIES);
names!(evaluation::report::summary: Check Counts Environment Fault Kind Node Noise Outage OverFaults Quantiles Rate Summary
    Versions WithEach);
members!(evaluation::report::summary::Check:; name result operations examined required violations details);
members!(evaluation::report::summary::Counts:; offered ok failed unknown shed);
members!(evaluation::report::summary::Environment:; driver system server_version containers limits links clock_error_s version
    build started first_request_s machine nodes);
members!(evaluation::report::summary::Fault:; index kind target nodes affected_leader injected_at_s healed_at_s elect_ms
    unavailable healing distinguishable unavailable_by_operation longest_gap_ms longest_gap_open_ended mean_gap_ms recover_ms
    recover_undecided lost_work caught_up_ms);
members!(evaluation::report::summary::Kind:; kind n elect_ms distinguishable not_compared unavailable_at_least_ms
    unavailable_at_most_ms noise_at_least_ms healing_at_least_ms longest_gap_ms recover_ms recover_undecided);
members!(evaluation::report::summary::Node:; id client_address peer_address container log);
members!(evaluation::report::summary::Noise:; at_least_ms at_most_ms worst_at_least_ms worst_at_most_ms times length_s);
members!(evaluation::report::summary::Outage:; at_least_ms at_most_ms open_ended last_answer_s from_s to_s next_answer_s noise
    distinguishable);
members!(evaluation::report::summary::OverFaults:; n endless p50 p90 p99 max);
members!(evaluation::report::summary::Quantiles:; mean p50 p90 p95 p99 p999 max);
members!(evaluation::report::summary::Rate:; offered achieved);
members!(evaluation::report::summary::Summary: of to_json; format run scenario seed commit verdict sentence reasons operations
    latency_ms send_error_ms faults fault_kinds stages checks limits environment driver nodes started duration_s rate_per_s
    versions);
members!(evaluation::report::summary::Versions:; run evaluation);
names!(evaluation::report::terminal: render);
names!(evaluation::run: History HistoryError Line Listing Listings LogLine LogTail NodeLog Operation Phases RunDirectory
    RunDirectoryError Sample is_around);
members!(evaluation::run::History:; operations listings);
names!(evaluation::run::HistoryError: Twice NotInFlight);
members!(evaluation::run::Line: left; image);
members!(evaluation::run::Listing:; op sent_ns done_ns user whole stale age_ns);
members!(evaluation::run::Listings: lines; users images all sample);
members!(evaluation::run::LogLine:; at_s node text);
members!(evaluation::run::LogTail:; bytes lines whole);
members!(evaluation::run::NodeLog:; path tail);
members!(evaluation::run::Phases: alike end_s is_warmup measured_rate of rate_corners stages warmups;);
members!(evaluation::run::RunDirectory: after_warmup end_s entries_behind from_parts load measured node_ids of_stage open phases
    stage_names; scenario scenario_text manifest history events nodes stages readback history_flaw logs quotes);
names!(evaluation::run::RunDirectoryError: NotARun StillRunning Record Scenario History);
members!(evaluation::run::Sample: keeps one_in;);
names!(evaluation::series: BUCKET_S Bucket buckets);
members!(evaluation::series::Bucket: rate; from_s offered ok failed unknown shed latency_ms);
names!(evaluation::simulate: Finding Played SeedArgs SimulateArgs main play);
members!(evaluation::simulate::Finding: is_of_run; by violations example);
members!(evaluation::simulate::Played:; seed history operations faults findings undecided);
names!(evaluation::verdict: EXIT_UNUSABLE Judgement Verdict judge);
members!(evaluation::verdict::Judgement:; verdict reasons);
names!(evaluation::verdict::Verdict: Pass Fail Inconclusive);
members!(evaluation::verdict::Verdict: exit_code name;);
names!(loadgen: access arrival calls cli cluster fault generator history_checks injection interval limit link live observe peer
    photos pool quantity record run say scenario signals statistics systems workload);
names!(loadgen::access: NodeAccess OperatorFiles Routed Security);
members!(loadgen::access::NodeAccess: over plain; routes security operator registrar);
members!(loadgen::access::OperatorFiles: certificate; certificate key);
members!(loadgen::access::Routed:; network routes);
names!(loadgen::access::Security: Plain Authority Fingerprint);
members!(loadgen::access::Security: over;);
names!(loadgen::arrival: Schedule schedule);
names!(loadgen::cli: Cli Failure Recorded Reseed RunArgs ScenarioArgs ShellCommand WatchArgs end_on_signals main play run_scenario
    simulate);
members!(loadgen::cli::Cli:; verbosity);
names!(loadgen::cli::Failure: Unusable Interrupted);
members!(loadgen::cli::Recorded:; folder stopped);
members!(loadgen::cli::RunArgs: file name; scenario output watch nodes trust keep_data);
members!(loadgen::cli::ScenarioArgs: experiment scenario; file seed driver);
names!(loadgen::cli::ShellCommand: Completions Manual);
members!(loadgen::cli::ShellCommand: run;);
members!(loadgen::cli::WatchArgs: options;);
names!(loadgen::cluster: ClockControl Cluster Containers Description DiskControl DockerCluster Driver DriverError DriverFuture
    FIRST_DATABASE FIRST_PEER FirstRun Host LinkControl LinkNeeds MachineControl NodeControl NodeLimits NodeState NodeStates
    PeerOptions PeerProcesses ProcessCluster Server ServerOptions ServerProcesses SimulatedCluster SlowDisk StartOptions
    WrongClock child first_panic in_a_world process_name start);
members!(loadgen::cluster::Containers:; engine image image_bytes network subnet generators);
members!(loadgen::cluster::Description:; containers limits links cluster_bytes container_names server_version);
members!(loadgen::cluster::DockerCluster: engine_answers start start_on;);
names!(loadgen::cluster::Driver: Process Docker Hosts Simulated);
members!(loadgen::cluster::Driver: ALL name;);
members!(loadgen::cluster::FirstRun:; arguments input);
members!(loadgen::cluster::Host: SOCKET; engine certificates address socket);
names!(loadgen::cluster::LinkNeeds: None Cuts Shapes Breaks);
members!(loadgen::cluster::NodeLimits:; cpus memory_bytes disk_bytes);
members!(loadgen::cluster::NodeState:; term leader applied);
members!(loadgen::cluster::PeerOptions:; folder program nodes access links seed keep_data);
members!(loadgen::cluster::PeerProcesses: libraries start;);
members!(loadgen::cluster::ProcessCluster: cluster_key start;);
members!(loadgen::cluster::Server:; member program arguments starter first_run);
members!(loadgen::cluster::ServerOptions:; folder program servers states links seed greeting keep_data);
members!(loadgen::cluster::ServerProcesses: start;);
members!(loadgen::cluster::SimulatedCluster: start;);
members!(loadgen::cluster::SlowDisk:; node sync);
members!(loadgen::cluster::StartOptions:; nodes founders folder program raft sealing links tls seed operations limits slow_disk
    coordinator store keep_data);
members!(loadgen::cluster::WrongClock: RIGHT; off_ms rate stopped);
names!(loadgen::cluster::child: NodeArgs NodeCommand WatchArgs main);
names!(loadgen::cluster::child::NodeCommand: Node Child Peer Server Hold Watch);
names!(loadgen::fault: BitRot Bridge Clock Cut Definition Dice Direction DiskError DiskFull DiskHang Effect FaultError FaultFuture
    FaultKind Flapping Halves Healthy Ignore Kill Link OneWay Partition Pause Period PowerCut Reach Replace Restart Setting
    Settings Share Speed Stall Stop Throttle table);
members!(loadgen::fault::Bridge:; cut);
members!(loadgen::fault::Clock:; ahead behind speed stopped);
names!(loadgen::fault::Cut: Silent Reset);
members!(loadgen::fault::Cut: ALL name;);
members!(loadgen::fault::Dice: new;);
names!(loadgen::fault::Direction: Out In);
members!(loadgen::fault::Direction: ALL name;);
members!(loadgen::fault::DiskHang:; stall);
names!(loadgen::fault::FaultError: Driver NoNode NoDisk NoClock NoMachine NoAddress Membership NotCut StillCut NotSlow StillSlow);
names!(loadgen::fault::FaultKind: Kill Stop Restart Pause Throttle DiskFull Replace Ignore Partition Halves OneWay Bridge Flapping
    Link Clock PowerCut DiskHang DiskError BitRot);
members!(loadgen::fault::FaultKind: COUNT all_setting_keys each named setting_keys;);
members!(loadgen::fault::Flapping:; period cut);
members!(loadgen::fault::Halves:; cut);
members!(loadgen::fault::Ignore:; cut);
members!(loadgen::fault::Link:; quality links);
members!(loadgen::fault::OneWay:; direction cut);
members!(loadgen::fault::Partition:; cut);
members!(loadgen::fault::Period:; 0);
names!(loadgen::fault::Reach: All Nodes);
members!(loadgen::fault::Reach: ALL name;);
members!(loadgen::fault::Share:; 0);
members!(loadgen::fault::Speed:; 0);
members!(loadgen::fault::Stall:; 0);
members!(loadgen::fault::Throttle:; share);
names!(loadgen::fault::table: Row table text);
members!(loadgen::fault::table::Row:; name does settings drivers unavailable);
names!(loadgen::generator: CONNECTIONS Counts GenerateError InProcess MessageReader MessageWriter Order Processes REPORT_PERIOD
    Report SetUpError TalkError Task child clock fire serve wait_for_leader);
members!(loadgen::generator::Counts: ended; in_flight);
names!(loadgen::generator::GenerateError: Orphaned Talk NoTask Scenario Photos Tls Client System SetUp Clock Timer Record);
members!(loadgen::generator::InProcess:; transport);
names!(loadgen::generator::Order: Prepare Start Stop Clock);
members!(loadgen::generator::Processes:; program);
names!(loadgen::generator::Report: Ready Late Clock Counts Interval Done Failed);
names!(loadgen::generator::SetUpError: NobodyLeads NobodyAnswers NotDone);
names!(loadgen::generator::TalkError: Broken Garbled);
members!(loadgen::generator::Task:; part scenario nodes routes security names registrar libraries latencies);
names!(loadgen::generator::child: GenerateArgs main);
names!(loadgen::generator::clock: ForeignClock instant_of machine_ns);
names!(loadgen::injection: FaultLog Progress Targets inject_all);
members!(loadgen::injection::FaultLog:; events failures);
names!(loadgen::injection::Progress: Running Over CutShort);
members!(loadgen::injection::Targets:; nodes workers peers database);
names!(loadgen::interval: Ended Interval Reasons Times);
members!(loadgen::interval::Ended:; kind outcome measured times);
members!(loadgen::interval::Interval: end is_empty merge; ended errors late);
members!(loadgen::interval::Reasons: count end is_empty iter merge shed;);
members!(loadgen::interval::Times: add at_least count iter longest merge quantile sum;);
names!(loadgen::limit: Judged LATEST_MS LimitReport Measured Population Range decide elections);
members!(loadgen::limit::Judged: broken of; limits not_judged);
members!(loadgen::limit::LimitReport:; text implied holds undecided value shown samples);
names!(loadgen::limit::Measured: Nothing Undecided Between);
members!(loadgen::limit::Measured: report value;);
members!(loadgen::limit::Population: measure;);
members!(loadgen::limit::Range: between of sent_late; least most own);
names!(loadgen::link: DirectedLink Lane Links OUTSIDE Proxy Quality RETRANSMISSION Shape);
members!(loadgen::link::Links: all between change lane shape;);
members!(loadgen::link::Proxy: address start;);
members!(loadgen::link::Quality: HARMLESS; delay jitter loss resets rate);
members!(loadgen::link::Shape: is_cut is_reset quality restore worsen; cuts resets qualities);
names!(loadgen::live: Display Model Observation Outlook Shown);
members!(loadgen::live::Display: begin show;);
members!(loadgen::live::Model: elections metrics observe total;);
members!(loadgen::live::Observation:; at counts interval nodes leadership faults stopping);
members!(loadgen::live::Outlook: broken of;);
names!(loadgen::live::Shown: Live Lines Not);
names!(loadgen::observe: Observations Observer Samples);
members!(loadgen::observe::Observations:; leaders samples);
members!(loadgen::observe::Observer: begin finish leadership of_states samples;);
members!(loadgen::observe::Samples: take;);
names!(loadgen::peer: HostConfig Libraries child);
members!(loadgen::peer::HostConfig:; listen address folder nodes routes security secret);
members!(loadgen::peer::Libraries: hold library put; folders);
names!(loadgen::peer::child: HostConfig);
members!(loadgen::peer::child::HostConfig:; listen address folder nodes routes security secret);
names!(loadgen::photos: Photo PhotoError Photos);
members!(loadgen::photos::Photo: thumbnail; bytes digest name);
names!(loadgen::photos::PhotoError: Io NotAPhoto TooLarge SetTooLarge Empty);
members!(loadgen::photos::Photos: all built_in from_folder pick tiny;);
names!(loadgen::pool: Handle Launched Launcher NoSuchPart Part);
members!(loadgen::pool::Launched:; orders reports handle);
members!(loadgen::pool::Part: WHOLE all has index place share users;);
names!(loadgen::quantity: bytes duration latency percent thousands time times);
names!(loadgen::record: Call Containers Counted EncodedRecords Event EventKind FIRST_PEER GrantState GroupState HistoryCount
    HistoryReader HistoryRecord HistoryWriter ImageState InboxState LatencyLine LatencyLines LatencyLog Listing MAX_NODES
    MAX_REASON MAX_TIME_NS MAX_TIME_S Machine Manifest NodeLimits NodeManifest NodeReadback NodeSample Operation Operations
    Outcome Readback RecordError Reply STAGES Social StageSample file foreign merge process_name read_events read_node_samples
    read_stage_samples write_events write_node_samples write_stage_samples);
names!(loadgen::record::Call: Register Seal Discover View Grant DiscoverStale AskForViews AnswerRequest CreateGroup AskToJoin
    AnswerJoin LeaveGroup RemoveMember ListMembers GrantToGroup ViewInGroup ReadInbox Acknowledge LogIn EndSession UseSession
    ChangeKey Fetch EndStory Thumbnail Revoke);
members!(loadgen::record::Call: kind principal;);
members!(loadgen::record::Containers:; engine image image_bytes network subnet generators);
members!(loadgen::record::Counted: of; records blake3);
members!(loadgen::record::EncodedRecords: decode is_empty;);
members!(loadgen::record::Event:; event fault node term invoked_s completed_s detail);
names!(loadgen::record::EventKind: Fault Heal Leader);
members!(loadgen::record::GrantState:; viewer left used);
members!(loadgen::record::GroupState:; group members asking grants);
members!(loadgen::record::HistoryCount: missing; whole parts cut_off);
members!(loadgen::record::HistoryReader: counted next_batch open;);
names!(loadgen::record::HistoryRecord: Invoke Complete Shed);
members!(loadgen::record::HistoryRecord: at_ns op;);
members!(loadgen::record::HistoryWriter: append create finish;);
members!(loadgen::record::ImageState:; image owner digest grants);
members!(loadgen::record::InboxState:; user notices dropped);
members!(loadgen::record::LatencyLine:; interval kind outcome histogram);
members!(loadgen::record::LatencyLines: of;);
members!(loadgen::record::LatencyLog: add create finish record;);
members!(loadgen::record::Listing:; lines whole age_ns);
members!(loadgen::record::Machine:; os kernel cpu cores memory_bytes);
members!(loadgen::record::Manifest: EXISTING read write; format name scenario seed driver version commit build started load_s
    users interrupted complete machine nodes containers limits links server_version first_request_s stood_still_s clock_error_s
    cluster_bytes history load_began generators);
members!(loadgen::record::NodeLimits:; cpus memory_bytes disk_bytes);
members!(loadgen::record::NodeManifest:; id client_address peer_address container log);
members!(loadgen::record::NodeReadback:; node applied hash users images social);
members!(loadgen::record::NodeSample:; at_s node cpu_percent memory_bytes health_score tasks_active tasks_queued term leader
    applied seal_threads seal_latency_ms elections_won election_messages election_bytes machine_cpu_percent machine_memory_percent
    connections answer_ms);
members!(loadgen::record::Operation: at done_ns done_s due_s is_setup latency_ns new send_error_ns sent_ns; due_ns kind outcome);
members!(loadgen::record::Operations: open;);
names!(loadgen::record::Outcome: Ok Failed Unknown Refused);
members!(loadgen::record::Outcome: kind;);
members!(loadgen::record::Readback: OPERATORS_ONLY needs_operator read write; nodes silent);
names!(loadgen::record::RecordError: Io NotAFile Beyond Malformed);
names!(loadgen::record::Reply: Registered Sealed Listed Viewed Refused Granted Images Done Declined Members Inbox NotProven
    Fetched Told Thumbnail);
members!(loadgen::record::Social:; groups requests inboxes);
members!(loadgen::record::StageSample:; node stage count p50_us p99_us max_us);
names!(loadgen::record::file: EVENTS HISTORY LATENCY MANIFEST NODES READBACK SCENARIO STAGES);
names!(loadgen::record::foreign: open open_inside read read_text);
names!(loadgen::run: Finished GeneratorError Pool RunError RunOptions Tally WatchOptions describe_machine is_running make_folder
    run);
members!(loadgen::run::Finished:; wrong counted clock_error);
names!(loadgen::run::GeneratorError: Launch Failed Ended Silent Late Talk);
members!(loadgen::run::Pool: assemble finish start tally;);
names!(loadgen::run::RunError: Scenario Folder Record Cluster System Tls Client SetUp Generator NotOurs NoInside NotVeil
    NothingToKeep Prometheus Interrupted);
members!(loadgen::run::RunOptions:; scenario name out nodes program keep_data latencies watch);
members!(loadgen::run::Tally: take_interval total;);
members!(loadgen::run::WatchOptions:; shown prometheus abort_on_fail);
names!(loadgen::say: PrintError Verbosity aside error init is_quiet parse print print_bytes remark sentence);
names!(loadgen::scenario: Arrival Chaos Cluster Combination Comparison Database Driver Edit EtcdRead EtcdSettings Experiment
    FailoverFigure Fault GaleraSettings HistoryCheck Host Images Implied Limit LimitError Load MariaDbFlush MariaDbSettings
    MariaDbUpdate Metric NodeLimits OperationKind Origin OutcomeKind Pass Scenario ScenarioChange ScenarioError ScenarioText
    SlowDisk SplitError Stage System Target When Window);
names!(loadgen::scenario::Arrival: Poisson Constant Closed);
members!(loadgen::scenario::Arrival: ALL caveat name;);
members!(loadgen::scenario::Chaos:; between every heal recovery faults);
members!(loadgen::scenario::Cluster:; system nodes workers driver hosts tls limits slow_disk policy simulated_work coordinator
    store);
members!(loadgen::scenario::Combination:; settings scenario);
names!(loadgen::scenario::Comparison: Less AtMost Equal AtLeast Greater);
members!(loadgen::scenario::Comparison: holds;);
names!(loadgen::scenario::Database: Started Existing);
members!(loadgen::scenario::Database: servers text;);
names!(loadgen::scenario::Driver: Process Docker Hosts Simulated);
members!(loadgen::scenario::Driver: ALL name;);
names!(loadgen::scenario::Edit: Set Add Remove);
names!(loadgen::scenario::EtcdRead: Linearizable Serializable);
members!(loadgen::scenario::EtcdRead: ALL name;);
members!(loadgen::scenario::EtcdSettings: DEFAULT; heartbeat election read);
members!(loadgen::scenario::Experiment: MAX_RUNS only runs; combinations repeat);
names!(loadgen::scenario::FailoverFigure: Elect Unavailable Recover LostWork);
members!(loadgen::scenario::Fault:; at spread when kind target heal);
members!(loadgen::scenario::GaleraSettings: DEFAULT; suspect_timeout sync_wait flush);
names!(loadgen::scenario::HistoryCheck: NoLostAck Quota Converged Linearizable OneLeaderATerm StaleReads Refusals Sessions Inbox
    Transfers Stories);
members!(loadgen::scenario::HistoryCheck: ALL name;);
members!(loadgen::scenario::Host: SOCKET; engine certificates address socket);
names!(loadgen::scenario::Images: Photos Folder);
names!(loadgen::scenario::Implied: EveryStage Recovered HalfAnswered WholeHistory InTime);
members!(loadgen::scenario::Implied: ALL name;);
members!(loadgen::scenario::Limit: is_about_load parse; text metric comparison value window);
members!(loadgen::scenario::LimitError:; wrong expected);
members!(loadgen::scenario::Load: MAX_GENERATORS MAX_OPERATIONS can_be_split has_peers is_measured length rate_at stage_at;
    clients generators from arrival max_in_flight timeout stages mix images multicast);
names!(loadgen::scenario::MariaDbFlush: Commit Second Rarely);
members!(loadgen::scenario::MariaDbFlush: ALL name;);
members!(loadgen::scenario::MariaDbSettings: DEFAULT; update flush);
names!(loadgen::scenario::MariaDbUpdate: Conditional ReadThenWrite);
members!(loadgen::scenario::MariaDbUpdate: ALL name;);
names!(loadgen::scenario::Metric: Fault Faults Elections Distinguishable OkRatio Count Latency);
members!(loadgen::scenario::Metric: is_about_faults;);
members!(loadgen::scenario::NodeLimits:; cpus memory_bytes disk_bytes);
names!(loadgen::scenario::OperationKind: Register Seal Discover View Grant DiscoverStale Request Group Inbox Session Fetch Story
    Thumbnail Approve Revoke);
members!(loadgen::scenario::OperationKind: ALL NAMES name;);
names!(loadgen::scenario::Origin: Outside Inside);
members!(loadgen::scenario::Origin: ALL name;);
names!(loadgen::scenario::OutcomeKind: Ok Failed Unknown Shed);
members!(loadgen::scenario::OutcomeKind: ALL name;);
members!(loadgen::scenario::Pass:; history limits implied);
members!(loadgen::scenario::Scenario: MAX_SEED load parse parse_changed settle to_toml; seed cluster load faults chaos pass);
members!(loadgen::scenario::ScenarioChange:; option key edit);
names!(loadgen::scenario::ScenarioError: Read NotText Invalid Option Options Several Unavailable NoHosts NoFolderThere
    NotOnLoopback NoInside NotSimulated NoPeersInside);
members!(loadgen::scenario::ScenarioText: as_str experiment open scenario;);
members!(loadgen::scenario::SlowDisk:; node sync);
members!(loadgen::scenario::SplitError:; generators expected);
members!(loadgen::scenario::Stage: operations rate_at; length rate_from rate_to warmup);
names!(loadgen::scenario::System: Veil Etcd MariaDb Galera);
members!(loadgen::scenario::System: ALL OPERATIONS most_nodes name offers;);
names!(loadgen::scenario::Target: Leader Coordinator Random Node Minority Majority All Peer Database);
members!(loadgen::scenario::Target: count;);
names!(loadgen::scenario::When: Due Healthy);
members!(loadgen::scenario::When: NAMES name;);
names!(loadgen::scenario::Window: Measured Steady);
names!(loadgen::signals: Stops);
members!(loadgen::signals::Stops: listen next;);
names!(loadgen::statistics: Distribution Latencies milliseconds nearest_rank);
members!(loadgen::statistics::Distribution: count endless quantile sorted;);
members!(loadgen::statistics::Latencies: count mean_ms quantile_ms quantile_ns sorted_ns;);
names!(loadgen::systems: AttemptError Held Started Store StoreClient SystemError SystemOptions connect start);
names!(loadgen::systems::AttemptError: NotDone Unknown);
members!(loadgen::systems::Held: into_readback; version users images left used);
members!(loadgen::systems::Started:; cluster store);
members!(loadgen::systems::StoreClient: led new perform;);
names!(loadgen::systems::SystemError: Missing NotBuilt NoPorts Driver);
members!(loadgen::systems::SystemOptions:; system nodes links seed folder program keep_data);
names!(loadgen::workload: AnyOperation Done Names Operation Operations Plan Planned Register World);
names!(loadgen::workload::AnyOperation: Register Seal Discover View Grant DiscoverStale Request Group Inbox Session Fetch Story
    Thumbnail Approve Revoke);
members!(loadgen::workload::AnyOperation: prepare;);
members!(loadgen::workload::Done:; outcome at);
members!(loadgen::workload::Names: of_this_run;);
members!(loadgen::workload::Operations: turn;);
members!(loadgen::workload::Plan: draw; set_up load);
members!(loadgen::workload::Planned:; op due_ns kind user draw);
members!(loadgen::workload::Register: own;);
members!(loadgen::workload::World: new registered_by users with_libraries;);
names!(stego: Cover Format FormatError MAX_PIXELS Raster StegoError carrier layout lsb png quality recognise);
members!(stego::Cover: decode prepared raster standard;);
names!(stego::Format: Png Jpeg);
members!(stego::Format: name;);
names!(stego::FormatError: Unknown Unsupported CutOff);
members!(stego::Raster: channels channels_mut height new resized width;);
names!(stego::StegoError: NotPng Jpeg NoCover Unreadable CutOff DamagedChunk Animated TrailingData CutShort NothingHidden
    Recompressed OtherKind NewerVersion Damaged Interrupted BadField TooLarge DoesNotFit NotVerified);
members!(stego::StegoError: is_plain;);
names!(stego::carrier: EmbeddingPlan Front Hidden Patch Payload expected_psnr read rewrite write);
members!(stego::carrier::EmbeddingPlan: at new; geometry density file_len psnr);
members!(stego::carrier::Front: blank block into_block len_of read recover replace; header);
members!(stego::carrier::Hidden:; geometry header block body);
members!(stego::carrier::Patch:; at bytes);
members!(stego::carrier::Payload:; version kind block body);
names!(stego::layout: BAND_ROWS BLOCK_CAPACITY FIRST_VERSION Geometry HEADER_LEN Header Kind MAGIC MAX_SIDE MIN_WIDTH SLOT_LEN
    START_LEN TAIL_LEN VERSION);
members!(stego::layout::Geometry: band bands capacity carrying_bands front_len front_rows height new row_bytes slot_rows stride
    width;);
members!(stego::layout::Header: from_bytes to_bytes; version kind density body_len body_crc rest_adler);
names!(stego::layout::Kind: SealedImage Passphrase);
members!(stego::layout::Kind: name;);
names!(stego::lsb: Density embed extract);
names!(stego::lsb::Density: One Two Four);
members!(stego::lsb::Density: ALL bits channels_per_byte from_bits;);
names!(stego::png: JPEG SIGNATURE adler check_signature chunk decode dimensions pack);
names!(stego::png::adler: Part);
members!(stego::png::adler::Part: EMPTY extend of then; sum len);
names!(stego::png::chunk: BEFORE_DATA Chunk OVERHEAD append begin check_all end read);
members!(stego::png::chunk::Chunk:; kind data);
names!(stego::png::pack: Effort Packer);
names!(stego::png::pack::Effort: Fast Small);
members!(stego::png::pack::Packer: pack;);
names!(stego::quality: psnr);
names!(veil: alarm balance cli client codec consensus directory election env identity node page peer seal types user wire);
names!(veil::alarm: ActiveAlarm Alarm Alarms);
members!(veil::alarm::ActiveAlarm:; alarm reason);
names!(veil::alarm::Alarm: Snapshot Clock Disk DiskSlow DirectoryClock Quota PutBack Keys Database);
members!(veil::alarm::Alarm: ALL name;);
members!(veil::alarm::Alarms: active clear is_active set;);
names!(veil::balance: AVOID_MAX Candidate ENDED_MAX HealthSample Policy PolicyName TaskAnswer TaskCounts TaskRecord TaskRequest
    TaskState TaskTable Workers);
members!(veil::balance::Candidate:; node sample trust assigned cpu_average);
members!(veil::balance::HealthSample: score; cpu_percent memory_bytes active queued workers latency_ms machine_cpu_percent
    machine_memory_percent connections);
names!(veil::balance::PolicyName: Health LeastLoaded TwoChoices RoundRobin Random CpuLoadAverage);
members!(veil::balance::PolicyName: ALL name policy;);
names!(veil::balance::TaskAnswer: Worker Ended Tasks);
members!(veil::balance::TaskCounts:; assigned reassigned acknowledged orphaned);
members!(veil::balance::TaskRecord:; image worker state age_ms workers);
names!(veil::balance::TaskRequest: Assign Await End List);
names!(veil::balance::TaskState: Assigned Acknowledged Orphaned);
members!(veil::balance::TaskTable: acknowledge adopt claim clear counts is_empty len records worker;);
members!(veil::balance::Workers: ages assign is_lost lose new report;);
names!(veil::cli: Cli main);
names!(veil::client: AskError AuthorityCertificate Call Client ClientError ConnectError Credential DEFAULT_TIMEOUT Environment
    Keys NewSession OneNode Online Opened Operator Reach Sealed Staleness Trust Unexpected);
names!(veil::client::AskError: Call Service Protocol);
members!(veil::client::AuthorityCertificate: fingerprint from_pem;);
members!(veil::client::Client: acknowledge again answer_join answer_request ask_for_views ask_to_join await_news block block_user
    blocked connect create_group describe draw_content_key draw_invitation draw_token end_session end_sessions go_online
    group_images group_members groups groups_of holders image in_session inbox invitations invite join_requests keeper_groups
    keepers kept kept_members keys leader leadership leave_group list locate log_in multicast node nodes online open_view operator
    owned reached reading_stale record_image register register_invited remove_from_group renew request_id requests
    revoke_invitation seal seal_image session sessions set_grant set_group_grant set_keeper_groups set_keepers set_key
    set_password set_role ticket unblock_user usage views whole_list withdraw;);
names!(veil::client::ClientError: Refused BadOriginal NoNodes TooLarge NotEncoded TimedOut Unreachable OutcomeUnknown Protocol
    Membership Presence Rewrap Transfer NotProven TooManyAttempts TooManyRegistrations);
members!(veil::client::ClientError: is_unanswered;);
names!(veil::client::ConnectError: Address Certificate Cluster);
names!(veil::client::Credential: Password Key);
members!(veil::client::Environment:; network clock entropy);
members!(veil::client::Keys:; cluster finder);
members!(veil::client::NewSession:; token device lifetime_ms);
members!(veil::client::OneNode: coordinator dump election_cost hash images status users watch_leadership write_stages;);
members!(veil::client::Online: announce ended leave;);
members!(veil::client::Opened:; key views_left revision);
members!(veil::client::Operator: add_learner add_member check_keys dump limits members registration remove_member restore rewrap
    set_clock set_quotas set_registration tasks transfer_leadership;);
names!(veil::client::Reach: Not Reached);
members!(veil::client::Reach: failure is_reached;);
members!(veil::client::Sealed:; image png);
members!(veil::client::Staleness: at_most;);
names!(veil::client::Trust: Authority Fingerprint FirstUse);
members!(veil::client::Unexpected:; reply);
names!(veil::codec: CodecError MAX_VALUE check_shortest decode decode_first encode encode_into foreign);
names!(veil::codec::CodecError: Encode TooLarge Decode LongForm Trailing);
names!(veil::codec::foreign: GROWTH Malformed ROOM decode decode_first list map);
names!(veil::codec::foreign::Malformed: Ended Trailing Unexpected Number Text Nested Grows Value);
names!(veil::consensus: Awaited BarrierError COMMAND_LIMIT ChangeError DiskId Judgement LocalDirectory News PROPOSAL_BYTES
    PROPOSAL_LIMIT Progress ProposeError ReplicatedLog StageHistogram Stages Time TransferFailure WriteStage raft);
members!(veil::consensus::Awaited: changed;);
names!(veil::consensus::BarrierError: NotLeader Unconfirmed);
names!(veil::consensus::ChangeError: NotLeader Refused OutcomeUnknown Unconfirmed);
members!(veil::consensus::DiskId: new;);
names!(veil::consensus::Judgement: Right Wrong Unknown);
members!(veil::consensus::Judgement: off_ms;);
members!(veil::consensus::LocalDirectory: applied;);
members!(veil::consensus::News: of;);
members!(veil::consensus::Progress:; first_log last_log applied snapshot);
names!(veil::consensus::ProposeError: NotLeader Busy OutcomeUnknown Full Clock Declined);
members!(veil::consensus::StageHistogram:; stage count sum buckets);
members!(veil::consensus::Stages: histograms record times;);
members!(veil::consensus::Time:; now_ms agreed);
names!(veil::consensus::TransferFailure: NotLeader Refused Stopped);
names!(veil::consensus::WriteStage: Frame Propose Append Fsync Replicate Commit Apply Answer Sync);
members!(veil::consensus::WriteStage: ALL name;);
names!(veil::consensus::raft: BALLOT_NAMES ClusterAnswer ClusterRequest Consensus Journal LogRecord NodeIdentity RecoverError
    SEGMENT StartError Survivor SurvivorContents Tally Timing);
names!(veil::consensus::raft::ClusterAnswer: Append Vote TransferLeader Snapshot MoreSnapshot Proposed Identity Held Failed
    ReadIndex Resigned Outlived Coordinated);
names!(veil::consensus::raft::ClusterRequest: Raft Propose Greet Hold ReadIndex Coordinate);
members!(veil::consensus::raft::ClusterRequest: forgeries;);
members!(veil::consensus::raft::Consensus: add_member age alarms answer clock directory disk disk_pace failed hand_over
    is_put_back leader_barrier leader_caught_up leader_silence leadership leads lose members progress propose propose_to
    read_barrier remove_member roles stages start stop take_part time transfer who_answers_nodes;);
members!(veil::consensus::raft::Journal: flush open push state;);
names!(veil::consensus::raft::LogRecord: Disk Vote Committed Purged Last Entry Continued Recovered);
members!(veil::consensus::raft::LogRecord: purged;);
members!(veil::consensus::raft::NodeIdentity:; node disk run empty held);
names!(veil::consensus::raft::RecoverError: Running Empty Io Unusable NoVoter OtherDisk Alone);
names!(veil::consensus::raft::StartError: Log Snapshot OtherVersion Damaged Config Stopped);
members!(veil::consensus::raft::Survivor: contents living open others recover;);
members!(veil::consensus::raft::SurvivorContents:; last term committed at_ms users images);
members!(veil::consensus::raft::Timing:; heartbeat lease snapshot_every keep_entries keep_bytes disk_timeout);
names!(veil::directory: About Acknowledge Action Actor AnswerJoin AnswerRequest Applied Ask AskForViews AskRecord AskToJoin Backup
    BackupError Block CLEARED_AT_ONCE Change ClockCorrection Command CreateGroup DUMP_VERSION Describe Directory Draft DumpPlace
    Effect EndSession EndSessions Export FIRST_DUMP_VERSION Grant GrantRecord Grants Group GroupMemberRecord GroupRecord Hex
    Identity Image ImageDetails ImageLine ImageRecord Import ImportError InboxPage InboxRecord Invite InvitedRegistration
    JoinRecord JoinRequest LeaveGroup ListPage ListPlace Listing LogIn Login MAX_ADMINS MAX_ASKS MAX_ASKS_OF_ONE MAX_BLOCKED
    MAX_DESCRIPTION_LEN MAX_DEVICE_LEN MAX_GRANTS MAX_GROUP_GRANTS MAX_GROUP_IMAGES MAX_INVITATIONS MAX_INVITATION_S
    MAX_JOIN_REQUESTS MAX_KEEPERS MAX_MEMBERS MAX_NOTE_LEN MAX_NOTICES MAX_NOTICES_OF_ONE MAX_RECORDS MAX_REWRAPPED MAX_SESSIONS
    MAX_SESSION_MS MAX_TITLE_LEN MAX_VIEWS MAX_WEIGHT MAX_WORK MIN_INVITATION_S Mailbox Membership NewKey NewPassword Notice
    NoticeRecord OpenInvitation OpenView Opened PAGE_LIMIT Permission Posted Proof Query Quota QuotaStatus Quotas
    REQUEST_WINDOW_MS Record RecordEarlier RecordImage Refusal Register RegisterInvited Registration RegistrationMode
    RegistrationPolicy RemoveMember Renew Restore RevokeInvitation Rewrap Role SealedByOwner Session SetClock SetGrant
    SetGrantAlwaysRecorded SetGrantEarlier SetGroupGrant SetGroupGrantEarlier SetKeeperGroups SetKeepers SetKey SetPassword
    SetQuotas SetRegistration SetRole SettingsRecord Unblock Usage User UserRecord UserRequest VIEWS_KEPT View ViewRecord Withdraw
    check_first_views check_note check_title in_time question title_of);
members!(veil::directory::About:; title description);
members!(veil::directory::Acknowledge:; user upto);
names!(veil::directory::Action: Register RecordEarlier OpenView SetGrantEarlier LogIn Renew EndSession EndSessions SetPassword
    SetKey Rewrap CreateGroup AskToJoin AnswerJoin LeaveGroup RemoveMember SetRole SetGroupGrantEarlier Describe Withdraw
    AskForViews AnswerRequest Acknowledge Restore SetQuotas Block Unblock SetClock RecordImage SetGrantAlwaysRecorded
    SetGroupGrant SetRegistration Invite RevokeInvitation RegisterInvited SetKeepers SetKeeperGroups SetGrant);
members!(veil::directory::Action: permission;);
names!(veil::directory::Actor: Unauthenticated Session Operator Node);
members!(veil::directory::AnswerJoin:; admin group user accept);
members!(veil::directory::AnswerRequest:; owner image user views);
members!(veil::directory::Ask:; views note asked_ms known);
members!(veil::directory::AskForViews:; user image views note);
members!(veil::directory::AskRecord:; user views note asked_ms known);
members!(veil::directory::AskToJoin:; user group);
members!(veil::directory::Backup: into_portions parse rehearse; version taken_ms settings registration users groups images inboxes
    consistent);
names!(veil::directory::BackupError: Malformed Version);
members!(veil::directory::Block:; user blocked);
names!(veil::directory::Change: Register OpenView SetGrant LogIn Renew EndSession EndSessions SetPassword SetKey CreateGroup
    AskToJoin AnswerJoin LeaveGroup RemoveMember SetRole SetGroupGrant Describe Withdraw AskForViews AnswerRequest Acknowledge
    Restore SetQuotas Block Unblock SetClock RecordImage SetRegistration Invite RevokeInvitation RegisterInvited SetKeepers
    SetKeeperGroups);
members!(veil::directory::Change: NAMES draft name needs_proof takes_hashing;);
members!(veil::directory::Command:; request at_ms actor action);
members!(veil::directory::CreateGroup:; user group);
members!(veil::directory::Describe:; owner image title description);
members!(veil::directory::Directory: apply authorise blocked clock_ms counts details dump group group_images groups groups_of
    has_answered has_quotas hash identify image images inbox invitations is_wrapped_under join_requests keeper_groups keepers
    keepers_of keeps kept_members limits list members owned possible_holders quotas refused_until registration requests sessions
    told usage user users views work wrapped_key wrapped_under_older wrapping_key;);
names!(veil::directory::Draft: Complete Register LogIn SetPassword SetKey SetClock RecordImage RegisterInvited);
names!(veil::directory::DumpPlace: Settings Users Groups Images Inboxes);
names!(veil::directory::Effect: Registered Recorded Opened Granted LoggedIn SessionsEnded Rewrapped Done Restored ClockSet
    Invited);
members!(veil::directory::EndSession:; user session);
members!(veil::directory::EndSessions:; user keep);
members!(veil::directory::Grant:; left used);
members!(veil::directory::Group: admins; founded_ms members requests);
members!(veil::directory::GroupMemberRecord:; user role joined_ms);
members!(veil::directory::GroupRecord:; group founded_ms members requests);
members!(veil::directory::Hex:; 0);
names!(veil::directory::Identity: Unauthenticated User Operator Node);
members!(veil::directory::Identity: into_user;);
members!(veil::directory::Image:; owner key media length digest revision grants owner_key group_grants about body);
members!(veil::directory::ImageDetails:; image owner title description media length revision grants group_grants);
members!(veil::directory::ImageLine:; image body);
members!(veil::directory::ImageRecord: key; image owner owner_key title description media length digest wrapped_under wrapped_key
    revision grants group_grants views requests);
members!(veil::directory::Import: finish take;);
names!(veil::directory::ImportError: UnknownSection OutOfOrder Malformed);
members!(veil::directory::InboxPage:; notices titles dropped);
members!(veil::directory::InboxRecord:; user last read dropped last_dropped notices);
members!(veil::directory::Invite:; user invitation valid_s);
members!(veil::directory::InvitedRegistration:; registration invitation);
members!(veil::directory::JoinRecord:; user asked_ms known);
members!(veil::directory::JoinRequest:; asked_ms known);
members!(veil::directory::LeaveGroup:; user group);
members!(veil::directory::ListPage:; lines next);
members!(veil::directory::ListPlace:; strangers image);
members!(veil::directory::Listing:; image owner length views_left title);
members!(veil::directory::LogIn:; user session device lifetime_ms credentials);
members!(veil::directory::Login:; user session device lifetime_ms proof);
members!(veil::directory::Mailbox:; last read dropped last_dropped);
members!(veil::directory::Membership:; role joined_ms);
members!(veil::directory::NewKey:; user key proof);
members!(veil::directory::NewPassword:; user password proof);
names!(veil::directory::Notice: Requested Granted Refused Withdrawn JoinRequested Joined JoinRefused Removed NowAdmin
    GrantedToGroup);
members!(veil::directory::Notice: image sender;);
members!(veil::directory::NoticeRecord:; number posted);
members!(veil::directory::OpenInvitation: is_valid_at; inviter invited_ms expires_ms);
members!(veil::directory::OpenView:; viewer image);
members!(veil::directory::Opened:; key views_left revision);
names!(veil::directory::Permission: Anybody Newcomer AnyUser User Owner NotOwner Involved Viewer AnyInvolved Holder AnyHolder
    Member Admin Operator Node All);
members!(veil::directory::Posted:; at_ms notice known);
names!(veil::directory::Proof: Password Signature);
names!(veil::directory::Query: List Users Images Hash Block Sessions Owned Details Views Requests Inbox Groups MyGroups
    GroupMembers JoinRequests GroupImages Dump Limits Usage Blocked Ticket Registration Invitations Keepers Kept KeeperGroups
    KeptMembers);
members!(veil::directory::Query: NAMES name permission;);
names!(veil::directory::Quota: ImagesPerUser GroupsPerUser RequestsPerUser BytesPerUser ImagesToStranger Users Bytes AnswerBytes);
members!(veil::directory::Quota: ALL name;);
members!(veil::directory::QuotaStatus: refused_from used; quotas users images bytes answers answer_bytes);
members!(veil::directory::Quotas: all check get; images_per_user groups_per_user requests_per_user bytes_per_user
    images_to_stranger users bytes answer_bytes);
names!(veil::directory::Record: Settings User Group Image Inbox Sealed Registration);
members!(veil::directory::Record: next subject weight;);
members!(veil::directory::RecordEarlier:; owner key media length digest grants);
members!(veil::directory::RecordImage:; owner owner_key key media length digest body grants group_grants title);
names!(veil::directory::Refusal: NameTaken UnknownUser UnknownImage NotOwner NoGrant QuotaUsedUp NoSession NotYou OperatorsOnly
    NodesOnly UnknownSession SessionTaken CredentialsChanged TooMuch RequestReused RequestOutOfTime GroupTaken UnknownGroup
    NotMember NotAdmin AlreadyMember NoJoinRequest LastAdmin OwnImage NoRequest TooLittle Unseen OtherRecord BadRecord OlderKey
    QuotaReached AnswersFull GroupEnding Blocked OwnSelf RequestForgotten AnsweredBefore OtherOwnerKey SealedByNodesOnly
    RegistrationClosed InvitationNeeded InvitationOver);
members!(veil::directory::Refusal: is_remembered;);
members!(veil::directory::Register:; user key password);
members!(veil::directory::RegisterInvited:; register invitation);
members!(veil::directory::Registration:; user key password);
names!(veil::directory::RegistrationMode: Open Invited Closed);
members!(veil::directory::RegistrationMode: ALL name;);
members!(veil::directory::RegistrationPolicy:; mode valid_s longest_s per_user);
members!(veil::directory::RemoveMember:; admin group member);
members!(veil::directory::Renew:; user session lifetime_ms);
members!(veil::directory::Restore:; records);
members!(veil::directory::RevokeInvitation:; user invitation);
members!(veil::directory::Rewrap:; under keys);
names!(veil::directory::Role: Member Admin);
members!(veil::directory::SealedByOwner: wrapped; owner owner_key key media length digest body grants group_grants title);
members!(veil::directory::Session: lives_at; user device began_ms expires_ms);
members!(veil::directory::SetClock:; clock_ms);
members!(veil::directory::SetGrant:; owner image viewer views);
members!(veil::directory::SetGrantAlwaysRecorded:; 0);
members!(veil::directory::SetGrantEarlier:; 0);
members!(veil::directory::SetGroupGrant:; owner image group views);
members!(veil::directory::SetGroupGrantEarlier:; 0);
members!(veil::directory::SetKeeperGroups:; user groups);
members!(veil::directory::SetKeepers:; user keepers);
members!(veil::directory::SetKey:; user key credentials keep);
members!(veil::directory::SetPassword:; user password credentials keep);
members!(veil::directory::SetQuotas:; set founding);
members!(veil::directory::SetRegistration:; mode valid_s longest_s per_user);
members!(veil::directory::SetRole:; admin group member role);
members!(veil::directory::SettingsRecord:; wrapping_key quotas);
members!(veil::directory::Unblock:; user blocked);
members!(veil::directory::Usage: used; images groups requests blocked bytes);
members!(veil::directory::User:; registered_ms key password credentials);
members!(veil::directory::UserRecord:; user registered_ms key password_hash credentials blocked);
members!(veil::directory::View:; viewer at_ms);
members!(veil::directory::ViewRecord:; number viewer at_ms);
members!(veil::directory::Withdraw:; owner image);
names!(veil::directory::question: Block Blocked BlockedUsers Context Details Dump GroupImages GroupMembers Groups Hash
    ImageSummary Images Inbox Invitations JoinRequests KeeperGroups Keepers Kept KeptMembers Limits List MyGroups Owned Query
    QuestionError Registration Requests Sessions SignedTicket Ticket Usage Users Views);
members!(veil::directory::question::Block:; image);
members!(veil::directory::question::Blocked:; user);
members!(veil::directory::question::BlockedUsers:; 0);
members!(veil::directory::question::Context:; applied now_ms keys);
members!(veil::directory::question::Details:; user image);
members!(veil::directory::question::Dump:; from);
members!(veil::directory::question::GroupImages:; user group after);
members!(veil::directory::question::GroupMembers:; user group after);
members!(veil::directory::question::Groups:; after);
members!(veil::directory::question::ImageSummary:; image owner digest grants);
members!(veil::directory::question::Images:; after);
members!(veil::directory::question::Inbox:; user after);
members!(veil::directory::question::Invitations:; user);
members!(veil::directory::question::JoinRequests:; user group after);
members!(veil::directory::question::KeeperGroups:; user);
members!(veil::directory::question::Keepers:; user);
members!(veil::directory::question::Kept:; user owner after);
members!(veil::directory::question::KeptMembers:; user group);
members!(veil::directory::question::List:; user after);
members!(veil::directory::question::MyGroups:; user);
members!(veil::directory::question::Owned:; user after);
names!(veil::directory::question::Query: List Users Images Hash Block Sessions Owned Details Views Requests Inbox Groups MyGroups
    GroupMembers JoinRequests GroupImages Dump Limits Usage Blocked Ticket Registration Invitations Keepers Kept KeeperGroups
    KeptMembers);
members!(veil::directory::question::Query: NAMES name permission;);
names!(veil::directory::question::QuestionError: Refused Codec Key Seal);
members!(veil::directory::question::Requests:; user after);
members!(veil::directory::question::Sessions:; user);
members!(veil::directory::question::SignedTicket:; 0);
members!(veil::directory::question::Ticket:; user image);
members!(veil::directory::question::Usage:; user);
members!(veil::directory::question::Users:; after);
members!(veil::directory::question::Views:; user image after);
names!(veil::election: Coordination CoordinatorAnswer CoordinatorRequest Detection Election ElectionTiming Epoch LoadBully Message
    NODES_MAX NextInLine Outgoing Raft Situation Strategy load_score);
members!(veil::election::Coordination: of; epoch is_own);
names!(veil::election::CoordinatorAnswer: Heard Task Taken Refused);
names!(veil::election::CoordinatorRequest: Election Task Order);
names!(veil::election::Detection: Heartbeat Suspicion);
members!(veil::election::Detection: ALL name;);
members!(veil::election::ElectionTiming:; heartbeat failure_timeout answer_timeout);
members!(veil::election::Epoch: is_stale; number node);
members!(veil::election::LoadBully: new;);
names!(veil::election::Message: Election Alive Coordinator Heartbeat Probe);
members!(veil::election::Message: COORDINATOR ELECTION HEARTBEAT NAMES name;);
members!(veil::election::NextInLine: new;);
members!(veil::election::Outgoing:; to message);
members!(veil::election::Raft: new;);
members!(veil::election::Situation:; now load others leader timing);
names!(veil::election::Strategy: Raft LoadBully NextInLine);
members!(veil::election::Strategy: ALL begin name;);
names!(veil::env: Entropy FileError Off UnixClock disk end_with_parent executor forget_empty_variables moment network os_error
    replace_system_clock stdout_was_closed system_clock);
members!(veil::env::Entropy: bits from_seed from_system;);
members!(veil::env::Off:; 0);
names!(veil::env::disk: Crash Disk DiskTrouble FileSystem Folder Hang Lock Memory NewSnapshot SegmentFile Segments ShortSegments
    SimulatedFiles SlowDisk SnapshotFile StoredFile);
names!(veil::env::disk::Crash: Prefix Sectors);
names!(veil::env::disk::DiskTrouble: Hangs Fails);
members!(veil::env::disk::Folder: check claim of with_short_segments;);
members!(veil::env::disk::Hang: begin end;);
members!(veil::env::disk::Memory: bytes copy crash fail_after leave put put_snapshot snapshot;);
members!(veil::env::disk::ShortSegments: SHORTEST bytes of;);
members!(veil::env::disk::SimulatedFiles: begin disturb fill flip_bit has_failed lose_power new wiped;);
members!(veil::env::disk::SlowDisk: hang new;);
names!(veil::env::executor: Thread catch_up is_simulated simulate sleep spawn spawn_blocking spawn_thread);
members!(veil::env::executor::Thread: join;);
names!(veil::env::network: BoxedStream Listener Network Opening Pipes Standing Stream Tcp address bind first_of
    first_with_head_start iroh loopback);
names!(veil::env::network::Standing: Unchecked Unauthenticated Operator Node);
members!(veil::env::network::Tcp:; shared_port routes);
names!(veil::env::network::address: AddressList BadAddress NoAddress check_listening check_reachable parse);
members!(veil::env::network::address::AddressList: as_slice into_vec;);
names!(veil::env::network::address::BadAddress: Empty TooLong Url Character Brackets NoPort NoHost Port PortZero Unspecified);
members!(veil::env::network::address::NoAddress:; given reason);
names!(veil::env::network::iroh: BadRelay IrohListener Relay SCHEME dial);
names!(veil::env::network::iroh::IrohListener:);
members!(veil::env::network::iroh::IrohListener: address close open;);
names!(veil::env::network::iroh::Relay: Public At None);
names!(veil::env::network::loopback: Loopback is_loopback);
members!(veil::env::network::loopback::Loopback:; 0);
names!(veil::env::os_error: Plain plain with_causes);
names!(veil::identity: Authority AuthorityError AuthorityPem BadChallenge CHALLENGE_LIFETIME_MS CertificateRole Challenge
    ClusterKeys FIRST_KEY FinderKey Fingerprint InvalidFingerprint InvalidKey InvalidPassword InvitationId InvitationToken Issued
    KeyNumber KeyPair KeyRing NODE_NAME OPERATOR_NAME Password PasswordHash PublicKey Purpose SIGNATURE_LEN SessionId SessionToken
    Validity WrapError WrappedKey);
members!(veil::identity::Authority: certificate from_pem to_pem;);
names!(veil::identity::AuthorityError: Certificate Key Mismatch Make);
members!(veil::identity::AuthorityPem:; certificate key);
names!(veil::identity::BadChallenge: NotOurs OutOfTime);
names!(veil::identity::CertificateRole: Node Operator);
members!(veil::identity::Challenge: answer is_answered_by;);
members!(veil::identity::ClusterKeys: challenge check_challenge drop_key finder from_secret from_text public ring sign to_text;);
members!(veil::identity::FinderKey: as_bytes;);
members!(veil::identity::Fingerprint: as_bytes from_bytes of;);
members!(veil::identity::InvitationId: as_bytes;);
members!(veil::identity::InvitationToken: from_bytes id;);
members!(veil::identity::Issued:; certificate key);
members!(veil::identity::KeyPair: from_seed from_text public seed sign to_text;);
members!(veil::identity::KeyRing: disagrees_with numbers unwrap wrap;);
members!(veil::identity::Password: MAX_LEN MIN_LEN;);
members!(veil::identity::PasswordHash: new of_nobody verifies;);
members!(veil::identity::PublicKey: as_bytes from_bytes verifies;);
names!(veil::identity::Purpose: LogIn SetPassword SetKey);
members!(veil::identity::SessionId: as_bytes;);
members!(veil::identity::SessionToken: from_bytes from_text id to_text;);
members!(veil::identity::Validity:; from length);
names!(veil::identity::WrapError: NoSuchKey Damaged);
members!(veil::identity::WrappedKey: to_bytes; under);
names!(veil::node: ConfigError CoordinatorConfig Environment ExperimentConfig KeysRefused LimitsConfig Listen Node NodeConfig
    NodeError ProcessError RaftConfig Route SealingConfig SharedKeys TlsFileError TlsFiles http run);
names!(veil::node::ConfigError: Io Syntax In Value Address SameAddress Store Quota NoClusterKey BadClusterKey);
members!(veil::node::CoordinatorConfig: check of; strategy detect heartbeat failure_timeout answer_timeout);
members!(veil::node::Environment:; cluster clients http disk clock entropy keys raft_runtime);
members!(veil::node::ExperimentConfig: MAX_SYNC_DELAY; sync_delay);
names!(veil::node::KeysRefused: OtherCluster Differs InUse);
members!(veil::node::LimitsConfig:; connections connections_per_address memory_mib memory_per_address_mib registrations_per_minute
    registrations_per_minute_per_address);
members!(veil::node::Listen:; client cluster http http_hosts);
members!(veil::node::Node: coordination failed http member start stop take_keys;);
members!(veil::node::NodeConfig: check check_addresses check_links cluster_keys load of; id data cluster_key bootstrap shared_port
    plain store listen tls members routes raft sealing coordinator limits quotas experiment);
names!(veil::node::NodeError: Config Listen Raft Threads);
names!(veil::node::ProcessError: Config Data TlsFile Tls Runtime Signals Start Failed);
members!(veil::node::RaftConfig: MIN_KEEP_BYTES; heartbeat lease snapshot_every keep_entries keep_bytes disk_timeout);
members!(veil::node::Route:; to via);
members!(veil::node::SealingConfig: MAX_SIMULATED_WORK; threads queue on_devices policy simulated_work);
members!(veil::node::SharedKeys: get new;);
names!(veil::node::TlsFileError: Io TooLong Content);
members!(veil::node::TlsFiles: keep_up load load_for; certificate key authority);
names!(veil::node::http: serve_metrics);
names!(veil::page: News PageAddress PageError serve);
members!(veil::page::News: note;);
members!(veil::page::PageAddress: entrance of;);
names!(veil::page::PageError: Listen File);
names!(veil::peer: Accept Audience Deliveries Delivery DownloadError Downloaded Downloads Event Extras FindError GalleryImage Item
    KeepError Kept Library Named NotStored OnEvent PeerError SendError SendProgress Settings Stamp Subject ThumbnailError
    ThumbnailFor Thumbnails WatchRule deliver deliveries fetch_missing fetch_thumbnails file_of find gallery grant_views
    newest_to_view offer run set_damaged_aside store_sealed transfer);
names!(veil::peer::Accept: Everybody Contacts Only Nobody);
members!(veil::peer::Accept: accepts;);
names!(veil::peer::Audience: Owner Viewers);
names!(veil::peer::Delivery: Arrived Kept Online Offline);
members!(veil::peer::Delivery: is_done;);
names!(veil::peer::DownloadError: User Ticket NobodyOnline AllBanned File Transfer);
members!(veil::peer::DownloadError: is_final is_refusal;);
members!(veil::peer::Downloaded:; path bytes from);
members!(veil::peer::Downloads: download of telling with_key;);
names!(veil::peer::Event: Online NotHere NotAllAnnounced Progress Arrived Waiting Failing Banned NotAccepted TooMuch Abandoned
    ClusterAway ClusterBack Answered Settled Watching Sealed LeftOut SealingFails);
members!(veil::peer::Extras:; thumbnail original);
names!(veil::peer::FindError: User Unknown Several OfStranger);
members!(veil::peer::GalleryImage:; line file thumbnail);
members!(veil::peer::Item: bytes title; path stamp image owner manifest);
names!(veil::peer::KeepError: Taken File);
members!(veil::peer::Library: exists folder forget_thumbnail items keep keep_original keep_thumbnail make_thumbnail manifest_file
    named of originals partial path_for put show_thumbnail shown_thumbnail thumbnail;);
members!(veil::peer::Named:; image title);
names!(veil::peer::NotStored: File Thumbnail Original);
members!(veil::peer::OnEvent: call;);
names!(veil::peer::PeerError: Keep User Listen LoggedOut WatchedLibrary Lan Iroh Broken);
names!(veil::peer::SendError: User Peer NotOwner NoFile NoViewers);
names!(veil::peer::SendProgress: Now Changed Unknown);
members!(veil::peer::Settings:; folder listen address limit accept keep_for keep_for_groups lan iroh watch);
members!(veil::peer::Stamp: bytes;);
members!(veil::peer::Subject:; image title owner);
names!(veil::peer::ThumbnailError: User Ticket Offline Peer Bad File);
names!(veil::peer::ThumbnailFor: Nobody Owner Viewers);
members!(veil::peer::Thumbnails: fetch of;);
members!(veil::peer::WatchRule:; folder grants group_grants shows_thumbnails strips_metadata);
names!(veil::peer::transfer: BadManifest BadThumbnail Connection Failure FetchError FetchProgress Fetched Fetching HashCache
    Holding HoldingError Holdings KeysByName LinkError MAX_PERMIT Manifest OtherKey PIECE_LEN PartialError Permit PieceHashes
    RateLimit ServeError Serving SignedManifest SignedThumbnail Source SourceError TransferRefusal Wanted accept accept_by_name
    connect connect_by_name fetch file_name foreign_part image_in serve);
names!(veil::peer::transfer::BadManifest: Forged OtherImage Length);
names!(veil::peer::transfer::BadThumbnail: Forged NotSmall);
members!(veil::peer::transfer::Connection: open thumbnail;);
members!(veil::peer::transfer::Failure:; source error);
names!(veil::peer::transfer::FetchError: File NoSource OtherBlock Permit);
members!(veil::peer::transfer::FetchProgress:; verified total);
members!(veil::peer::transfer::Fetched:; manifest delivered failures);
members!(veil::peer::transfer::Fetching:; timeout next_source_after enough sources manifest);
members!(veil::peer::transfer::HashCache: get put up_to;);
members!(veil::peer::transfer::Holding: manifest open sign;);
names!(veil::peer::transfer::HoldingError: Copy OtherFile);
names!(veil::peer::transfer::LinkError: Io OtherKey NoKey Setup);
members!(veil::peer::transfer::Manifest: sign; image length root);
members!(veil::peer::transfer::OtherKey:; found expected);
names!(veil::peer::transfer::PartialError: Exists InUse Full Io NotSealed);
members!(veil::peer::transfer::Permit: for_file for_thumbnail; caller image ticket);
members!(veil::peer::transfer::PieceHashes: count from_bytes length root to_bytes verify;);
members!(veil::peer::transfer::RateLimit: new;);
names!(veil::peer::transfer::ServeError: Wire Stalled Permit Pieces);
members!(veil::peer::transfer::Serving:; timeout idle rate);
members!(veil::peer::transfer::SignedManifest: read unverified verify write;);
members!(veil::peer::transfer::SignedThumbnail: sign verify;);
names!(veil::peer::transfer::SourceError: Link Wire Silent Refused Stopped Manifest Hashes WrongBytes Length Garbage);
members!(veil::peer::transfer::SourceError: is_misbehaviour;);
names!(veil::peer::transfer::TransferRefusal: NotHeld Denied Busy OtherVersion Unreadable);
members!(veil::peer::transfer::Wanted:; image owner permit block);
names!(veil::seal: BodyHash Lock MAX_HIDDEN_BYTES MAX_ORIGINAL_BYTES MAX_ORIGINAL_PIXELS MAX_THUMBNAIL_BYTES MAX_THUMBNAIL_SIDE
    MaskedGrants Nonce Original OriginalError PermissionBlock SALT_LEN Scratch SealError SealedFile SignedBlock Subject Ticket
    TicketError check_hidden check_replacement hidden_len hide reveal seal_image thumbnail without_metadata);
members!(veil::seal::BodyHash: LEN of; 0);
members!(veil::seal::Lock: decode of; len);
members!(veil::seal::MaskedGrants: is_empty len views_left;);
members!(veil::seal::Nonce: LEN; 0);
members!(veil::seal::Original: check; media width height);
names!(veil::seal::OriginalError: Format Damaged TooLong TooManyPixels);
members!(veil::seal::PermissionBlock: sign version; image owner owner_key media original_len key_commitment nonce grants revision
    issued_ms cluster body);
members!(veil::seal::Scratch: capacity;);
names!(veil::seal::SealError: Picture Original TooLarge BadBlock WrongKey Tampered Altered OtherImage OlderBlock OtherCluster
    Forged WrongPassphrase);
members!(veil::seal::SealedFile: open read read_unless_plain; block geometry header);
members!(veil::seal::SignedBlock: MAX_BYTES as_bytes decode is_consistent unverified verify;);
members!(veil::seal::Subject: encrypt; image owner owner_key media original_len digest key body);
members!(veil::seal::Ticket: LIFETIME_MS MAX_BYTES check sign verify; image fetcher fetcher_key owner owner_key sealing_key
    expires_ms may_view);
names!(veil::seal::TicketError: TooLong Forged Codec OtherImage OtherFetcher Expired);
names!(veil::types: ClusterName ContentKey GroupName ImageId InvalidId InvalidName Media Member NodeId RequestId UserName
    in_json);
members!(veil::types::ClusterName: MAX_LEN as_str;);
members!(veil::types::ContentKey: OVERHEAD as_bytes commitment from_bytes;);
members!(veil::types::GroupName: MAX_LEN as_str;);
members!(veil::types::ImageId:; 0);
names!(veil::types::Media: Png Jpeg);
members!(veil::types::Media: extension;);
members!(veil::types::Member:; id client cluster);
members!(veil::types::RequestId: new unix_ms; 0);
members!(veil::types::UserName: MAX_LEN as_str;);
names!(veil::user: AnswerRules Answered BadInvitation BlankCopy ClustersError CopyError Device DumpError Dumped Home Inbox
    Invitation Joined JoinedCluster JoinedClusters KeySource KnownFile LoadError Loaded LoggedIn MAX_FILE_BYTES NotSealed
    NotedSeal OnProgress Progress Queue QueuedChange Reading Rekeyed Restoration Restored RestoredFile SESSION_LIFETIME
    SealRequest SealedCopy Sealer Settled SettledAs Sight StoredSession Submitted UserError UserKey Viewed Waiting dump_directory
    load_directory pictures sealed_images);
members!(veil::user::AnswerRules: is_empty; contacts users groups);
names!(veil::user::BadInvitation: Other TooLong Mistyped Damaged Newer Malformed);
members!(veil::user::BlankCopy: length open read_at;);
names!(veil::user::ClustersError: File Malformed Unknown NameTaken JoinedAs TooMany);
names!(veil::user::CopyError: Io Seal TooLarge Locked);
members!(veil::user::Device: join log_in logged_in register; home client timeout on_progress);
names!(veil::user::DumpError: Client NoSettings Write);
members!(veil::user::Dumped:; records consistent);
members!(veil::user::Home: adopt_next_key answer_rules clusters draw_next_key folder forget_session key key_or_new known_nodes
    last_user library next_key_path of_account of_cluster own_key page_file peer_lock pending refused session store_library
    store_session update_session;);
members!(veil::user::Inbox:; notices titles dropped);
members!(veil::user::Invitation: to_text; nodes authority token);
members!(veil::user::Joined:; key session);
members!(veil::user::JoinedCluster:; name nodes fingerprint);
members!(veil::user::JoinedClusters: find list make_current propose remember;);
names!(veil::user::KeySource: Device Cluster);
members!(veil::user::KnownFile: at authority_of;);
names!(veil::user::LoadError: Inconsistent Keys NotEmpty Client);
members!(veil::user::Loaded:; records restored);
members!(veil::user::LoggedIn: acknowledge all_groups begin_seal create_group ensure_belongs group_images group_members inbox
    invite is_cluster_away join_requests leave_group online own_images queue refresh refresh_after_view refuse_join_requests rekey
    renew restore seal_noted view_requests views_asked_for withdraw; user home client session timeout on_progress);
names!(veil::user::NotSealed: Unknown Nothing);
members!(veil::user::NotedSeal:; request again);
names!(veil::user::Progress: AskedAgain Forgotten SealedByNode NewNode Untrusted);
members!(veil::user::Queue: cancel waiting;);
names!(veil::user::QueuedChange: Grant GroupGrant Ask Answer);
members!(veil::user::Reading: block bytes open read;);
members!(veil::user::Rekeyed:; key path sessions_ended);
names!(veil::user::Restoration: Updated Current Unknown Failed);
members!(veil::user::Restored:; files missing);
members!(veil::user::RestoredFile:; path image outcome);
members!(veil::user::SealRequest: seal;);
members!(veil::user::SealedCopy: open present repair replace_block;);
names!(veil::user::Sealer: Node Device DeviceOrNode);
members!(veil::user::Settled:; waiting end);
names!(veil::user::SettledAs: Done Refused Unknown);
names!(veil::user::Sight: Original Cover);
members!(veil::user::StoredSession:; token expires_ms);
names!(veil::user::Submitted: Done Queued);
names!(veil::user::UserError: File Client Seal Copy NotRead NoKeyIn NoSessionIn NoNameIn PathNotText KeyElsewhere Registering
    NobodyLoggedIn NotLoggedIn Busy Delivering QueueFull QueueUnreadable BadRules NotNoted TakenWithKey NotRegistered
    RegisteredOnly NotRekeyed);
members!(veil::user::UserKey: remove; pair path new);
members!(veil::user::Viewed: key_source settle; original views_left);
members!(veil::user::Waiting: is_open; number since_ms change);
names!(veil::wire: client connection connections frame limits links origin server tls);
names!(veil::wire::client: ADD_TIMEOUT_MAX_MS AddressOf Answer Asked CHECKED_MAX Change ClockError Consistency ElectionCost Holder
    ImageSummary Leadership MAX_ADDRESSES MAX_OFFERS MemberError MemberRole NEWS_TIMEOUT_MS NewImage NodeStatus OnlinePeer
    PresenceError Proof Reply Request RewrapError ServiceError StageTimes Stale TASK_TIMEOUT_MS TransferError Unexpected
    WATCH_TIMEOUT_MS with_seen);
names!(veil::wire::client::AddressOf: Clients Nodes);
members!(veil::wire::client::AddressOf: BOTH of;);
members!(veil::wire::client::Asked: unauthenticated; session request);
names!(veil::wire::client::Change: Register OpenView SetGrant LogIn Renew EndSession EndSessions SetPassword SetKey CreateGroup
    AskToJoin AnswerJoin LeaveGroup RemoveMember SetRole SetGroupGrant Describe Withdraw AskForViews AnswerRequest Acknowledge
    Restore SetQuotas Block Unblock SetClock RecordImage SetRegistration Invite RevokeInvitation RegisterInvited SetKeepers
    SetKeeperGroups);
members!(veil::wire::client::Change: NAMES draft name needs_proof takes_hashing;);
names!(veil::wire::client::ClockError: Wrong Unsure Unheard);
names!(veil::wire::client::Consistency: Linearizable Stale);
members!(veil::wire::client::ElectionCost:; won messages bytes);
members!(veil::wire::client::Holder:; user key address offers);
members!(veil::wire::client::ImageSummary:; image owner digest grants);
members!(veil::wire::client::Leadership:; term leader);
names!(veil::wire::client::MemberError: Unknown OtherAddress OtherDisk OtherNode Last InProgress NotCaughtUp BadAddress
    AddressTaken OtherAnswers OtherHistory);
members!(veil::wire::client::MemberRole:; member voter);
members!(veil::wire::client::NewImage: of; owner grants group_grants title);
members!(veil::wire::client::NodeStatus:; node disk version leadership members applied first_log last_log snapshot health users
    images wrapping_keys alarms clock_off_ms);
members!(veil::wire::client::OnlinePeer:; user session address offers);
names!(veil::wire::client::PresenceError: BadAddress TooManyOffers TooMany TooMuch);
names!(veil::wire::client::Proof: Password Signature);
names!(veil::wire::client::Reply: Status Leadership Registered Opened Granted Worker Sealed Listing Users Images Hash Members
    MemberAdded MemberRemoved Keys Block Challenge LoggedIn SessionsEnded Sessions Heard Online Rewrapped Done Restored Image
    Views Requests Inbox Groups MyGroups GroupMembers JoinRequests Dump Stale WriteStages Limits Usage List Blocked ClockSet
    Recorded Ticket Holders Invited Registration Invitations Tasks Coordinator ElectionCost Working);
names!(veil::wire::client::Request: Status WatchLeadership Execute AssignWorker Seal Read Members AddMember RemoveMember Keys
    Challenge Announce Heartbeat Leave Online Locate Rewrap TransferLeadership WriteStages CheckKeys Holders AwaitNews AssignTask
    AwaitTask EndTasks Tasks AddLearner Coordinator ElectionCost Working);
members!(veil::wire::client::Request: has_effect payload takes_thread timeout_ms;);
names!(veil::wire::client::RewrapError: KeyMissing Silent);
names!(veil::wire::client::ServiceError: NotLeader Busy Refused BadOriginal OutcomeUnknown Internal Membership NotProven
    TooManyAttempts Presence Rewrap Behind Transfer TooManyRegistrations Clock Declined Unconfirmed);
members!(veil::wire::client::ServiceError: busy;);
members!(veil::wire::client::StageTimes:; stage count p50_us p99_us max_us);
members!(veil::wire::client::Stale:; age_ms reply);
names!(veil::wire::client::TransferError: Unknown NoVote LeadsAlready Alone NotCaughtUp NotTaken Elsewhere WrongClock DiskHangs);
members!(veil::wire::client::Unexpected:; reply);
names!(veil::wire::connection: CallError Connection);
names!(veil::wire::connection::CallError: Connect TooLarge NotEncoded Lost);
members!(veil::wire::connection::CallError: somebody_else;);
names!(veil::wire::connections: ConnectionSlot Connections Entering);
members!(veil::wire::connections::ConnectionSlot: given_up protection;);
members!(veil::wire::connections::Connections: memory open within;);
members!(veil::wire::connections::Entering: enter given_up;);
names!(veil::wire::frame: CLIENT_ANSWER_LIMIT CLIENT_REQUEST_LIMIT CLUSTER_FRAME_LIMIT Envelope FrameStream HEAD Hello Link
    PEER_ANSWER_LIMIT PEER_REQUEST_LIMIT PROTOCOL_VERSION WireError from_frame handshake head_of to_frame);
members!(veil::wire::frame::Hello:; link);
names!(veil::wire::frame::Link: Client Cluster Peer);
members!(veil::wire::frame::Link: answer_limit request_limit;);
names!(veil::wire::frame::WireError: Dial Io Codec Malformed Closed NotVeil Version Link GivenUp Slow Ended Crowded Silent);
names!(veil::wire::limits: Limits);
members!(veil::wire::limits::Limits: of_nodes; connections connections_per_address half_open half_open_per_address memory
    memory_per_address);
names!(veil::wire::links: Links);
names!(veil::wire::origin: Origin);
names!(veil::wire::origin::Origin: Network Other);
members!(veil::wire::origin::Origin: of;);
names!(veil::wire::server: Caller Service accept serve serve_on);
members!(veil::wire::server::Caller: is_known vouch; address standing connection);
names!(veil::wire::tls: AuthorityCertificate Certificate KnownNodes NodeTls Tls TlsError Trust Untrusted peer);
members!(veil::wire::tls::AuthorityCertificate: fingerprint from_pem;);
members!(veil::wire::tls::Certificate: check_node check_number from_pem;);
members!(veil::wire::tls::NodeTls: authority new show shown;);
members!(veil::wire::tls::Tls: client clients cluster;);
names!(veil::wire::tls::TlsError: Certificate Key Mismatch Untrusted OtherNode Refused Verifier);
names!(veil::wire::tls::Trust: Authority Fingerprint FirstUse);
names!(veil::wire::tls::Untrusted: Fingerprint Changed NoAuthority Invalid Role);
names!(veil::wire::tls::peer: KeysByName LinkError OtherKey accept accept_by_name connect connect_by_name);
names!(veil::wire::tls::peer::LinkError: Io OtherKey NoKey Setup);
members!(veil::wire::tls::peer::OtherKey:; found expected);
