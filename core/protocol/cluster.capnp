@0xc28931041c763ffd;
# The control plane. Head, node agent, worker and driver speak these interfaces over authenticated streams.
# A call marked `cancellable` ends when its caller drops it: the build makes the mark an annotation where the
# compiler has it (Cap'n Proto 1.0), and the servant allows it where not (gcs/head/cancellation.h).

using Cxx = import "/capnp/c++.capnp";
using Common = import "common.capnp";
using Waits = import "waits.capnp";
$Cxx.namespace("troupe::wire");

struct NodeInfo {
  name @0 :Text;            # unique in the cluster; chosen by the head when empty
  hostId @1 :Text;          # equal for nodes that share Unix sockets and memory
  pid @2 :Int32;
  address @3 :Text;         # where its workers take links from other hosts
  resources @4 :List(Common.Amount);  # "cpu", "gpu", "memory" (bytes), custom names
  objectsPath @5 :Text;     # where its object store takes processes with the same host id; empty: it has none
  objectsPort @6 :UInt16;   # and the agents of other nodes, at `address`
  release @7 :Release;
  runsJobs @8 :Bool;        # Always true. Release 0.5 reads it.
  expiresUnixMs @9 :Int64;  # The time at which the node must shut down, or 0.
  gpuDistances @10 :Data;   # Mirrors gcs::GpuLinks (gcs/placement/gpu_links.h). It is empty if they are unknown.
  supportsUsers @11 :Bool;  # Always true. Release 0.5 reads it.
  usersObjectsPath @12 :Text;  # The socket of the object stores of users.
  isolationProblem @13 :Text;  # Explains how the node fails to separate the jobs of users, or is empty.
  price @14 :Float64;       # For one hour.
  isUnchecked @15 :Bool;    # It takes no work until TaskMembership.reportFaults says that its checks have passed.
  changesTasks @16 :Bool;   # Always true. Release 0.5 reads it.
  signalsSteps @17 :Bool;   # Always true. Release 0.5 reads it.
}

struct Owner {
  # The user for whom a node runs a job. The jobs of the cluster token have none.
  user @0 :Text;
  account @1 :Text;         # A Unix account: NAME, UID or UID:GID.
  claim @2 :Text;           # The node derives the job's token from it (core/auth/claim.h).
}

struct NodeFault {
  # The reason why a node, or one of its GPUs, is out of service.
  gpu @0 :Int32 = -1;       # The GPU's slot, or -1 for the whole node.
  cause @1 :Text;           # xid, ecc, missing_gpu, disk, unresponsive, health_check, start_failure or job_failures
  reason @2 :Text;
  sinceUnixMs @3 :Int64;    # The head sets it.
  isOver @4 :Bool;          # The agent reports that the condition has ended.
}

struct TopologyRequest {
  # Mirrors troupe::TopologyRequest (core/cluster/topology_request.h).
  required @0 :Text; preferred @1 :Text; waitMs @2 :Int64;
}

struct TaskKey {
  # Identifies the part of a batch job's attempt that runs on one node. The time tells apart the tasks of clusters that
  # have used the same directory.
  job @0 :UInt64; attempt @1 :UInt32; rank @2 :UInt32; startedUnixMs @3 :Int64;
}

struct Release {
  # Mirrors troupe::Release (core/cluster/release.h).
  version @0 :Text;
  protocol @1 :UInt32;
  oldestProtocol @2 :UInt32;
}

struct ProgramManifest {
  # Mirrors troupe::ProgramManifest (core/programs/manifest.h).
  machine @0 :UInt16;
  files @1 :List(File);
  struct File { path @0 :Text; build @1 :Text; size @2 :UInt64; }
}

struct JobInfo {
  job @0 :UInt64;           # 0 in openJob: the head numbers it
  name @1 :Text;
  executable @2 :Text;
  fingerprint @3 :UInt64;
  arguments @4 :List(Text);
  environment @5 :List(Text);  # NAME=value
  directory @6 :Text;
  hostId @7 :Text;
  pid @8 :Int32;
  release @9 :Release;
  manifest @10 :ProgramManifest;  # null: the nodes run `executable` as it is installed there
  owner @11 :Text;          # The head sets it to the authenticated user. It is empty for the cluster token.
  batchJob @12 :Int64 = -1; # The batch job in which the program runs, or 0. Records of releases before 0.4 lack it.
  hasOutbox @13 :Bool;      # Always true. Release 0.5 reads it.
}

enum JournalPlace { node @0; shared @1; store @2; }

struct Durability {
  # Mirrors troupe::Durability (core/cluster/durability.h).
  place @0 :JournalPlace;
  path @1 :Text;
  key @2 :UInt64;
  snapshotCalls @3 :UInt64;
  snapshotMs @4 :UInt64;
  snapshotBytes @5 :UInt64;
  journalLimit @6 :UInt64;
  isPlaceDefault @7 :Bool;
}

struct KeyPartitioning {
  # Mirrors troupe::KeyPartitioning (core/cluster/durability.h).
  service @0 :Text; count @1 :UInt16; index @2 :UInt16; unloadMs @3 :UInt64;
}

struct ActorOptions {
  name @0 :Text;
  detached @1 :Bool;
  getOrCreate @2 :Bool;
  isolation @3 :Common.Isolation;
  resources @4 :List(Common.Amount);
  node @5 :Text;            # affinity: a node's name, empty: any
  maxRestarts @6 :Int32;    # -1: without limit
  durability @8 :Durability;  # null: the actor is not durable
  restartWindow @7 :Int64;  # milliseconds in which they count, 0: the actor's life
  shared @9 :Bool;          # its class is: another build of the program may host it
  pinned @10 :Bool;         # its process runs on CPUs that the agent picks
  gang @11 :UInt64;         # in which it has a seat, 0: none
  bundle @12 :UInt32;       # of it, from 1; 0: any
  elsewhere @13 :Bool;      # on any node, when the gang has no room for it
  threads @14 :UInt16;      # OMP_NUM_THREADS of a worker that reserves no CPUs; 0: none
  environment @15 :List(Text);  # Variables of its process, as NAME=value, in addition to those of its program.
  partitioning @16 :KeyPartitioning;  # The head creates the other partitions together with the first.
  followsOwner @17 :Bool;   # It and its owner are durable, and it outlives the owner's incarnation.
}

enum Strategy { pack @0; spread @1; strictPack @2; strictSpread @3; }
struct Bundles { resources @0 :List(Common.Amount); count @1 :UInt32; }  # as many, all alike
struct Gang {
  # Places on nodes that are had together or not at all.
  gang @0 :UInt64;          # chosen by who asks, as an actor's id is
  name @1 :Text;
  bundles @2 :List(Bundles);
  strategy @3 :Strategy;
  queue @4 :Text;           # empty: the one that is there by itself
  priority @5 :Int32;
  estimateMs @6 :Int64;     # how long it will be needed; 0: nobody knows
  preemptible @7 :Bool;
  noticeMs @8 :Int64;       # what its actors need to save their work
  owner @9 :UInt64;         # the actor that it ends with, 0: the process that asks
  detached @10 :Bool;
  getOrCreate @11 :Bool;
  endsWithActors @12 :Bool; # with the last of those that were spawned into it
  topology @13 :TopologyRequest;
  excludedNodes @14 :List(Text);
  user @15 :Text;           # As JobInfo.owner.
}
enum GangPhase { waiting @0; placed @1; leaving @2; }
struct GangState {
  gang @0 :UInt64; phase @1 :GangPhase; epoch @2 :UInt32;  # how often it has been placed
  nodes @3 :List(Text);     # of each bundle, when it is placed
  waiting @4 :Text;         # why it waits
  failure @5 :Common.Failure;  # it cannot be placed: no cluster like this one could hold it
  knowsTopology @6 :Bool;   # Always true. Release 0.5 reads it.
}

struct ActorSpec {
  actor @0 :UInt64;         # chosen by the spawner from its block of ids
  className @1 :Text;
  args @2 :Data;            # the constructor's arguments
  options @3 :ActorOptions;
  owner @4 :UInt64;         # owning actor, 0: the driver
  user @5 :Text;            # As JobInfo.owner.
  queue @6 :Text;           # The head sets it if the actor's resources count toward a queue without a gang.
}

struct Spawned {
  # Answer to one spawn, after the record is durable. `actor` differs from the wish when get-or-create found one.
  actor @0 :UInt64;
  failure @1 :Common.Failure;  # null: accepted
  resumed @2 :Bool;         # The spawn has resumed a stopped durable actor, which now belongs to the spawner.
  warning @3 :Text;
}

struct Placement {
  # Head to agent: host this incarnation in that process of the job (start the process if it does not run).
  spec @0 :ActorSpec;
  incarnation @1 :UInt32;
  job @2 :UInt64;
  process @3 :UInt64;
  gpus @4 :List(UInt16);    # slots, for CUDA_VISIBLE_DEVICES
  served @5 :Bool;          # durable: an earlier incarnation was alive, so there is a journal
  recovery @6 :Recovery;    # Of a durable actor or a trial.
}

struct Consent {
  # Mirrors troupe::Consent (core/cluster/recovery.h).
  replays @0 :Bool; discards @1 :Bool;
}

struct Recovery {
  # Mirrors troupe::Recovery (core/cluster/recovery.h).
  isTrial @0 :Bool; restores @1 :Bool; consent @2 :Consent; previousEnd @3 :Common.Failure;
  previousJournal @4 :Durability;
}

interface StateSource {
  # An exported state (runtime/durable/state_file.h), or a part of a journal.
  read @0 (at :UInt64) -> (bytes :Data, size :UInt64);  # Returns the next piece, and the size of all.
}

struct Incarnation { actor @0 :UInt64; incarnation @1 :UInt32; }

struct ExportedActor { spec @0 :ActorSpec; state @1 :StateSource; }  # The exports of release 0.5 have no spec.

interface Pause {
  ended @0 () -> ();  # Returns or fails when the actor may serve again.
}

struct FilePiece {
  enum Kind { file @0; executable @1; link @2; }
  path @0 :Text; kind @1 :Kind;
  bytes @2 :Data;           # The next bytes of a file, or the target of a link.
}
interface DirectorySource {
  read @0 () -> (pieces :List(FilePiece));  # Returns nothing at the end.
}
struct KeptDirectory { name @0 :Text; node @1 :Text; path @2 :Text; source @3 :DirectorySource; }

struct JournalOnNode {
  of @0 :Incarnation;       # The last incarnation, which has ended.
  key @1 :UInt64;           # As in Durability.
  owner @2 :Owner;          # It is null for the cluster token.
  sharedDirectory @3 :Text; # It is empty for a journal in the node's own directory.
}
struct JournalContents { snapshotAt @0 :UInt64; snapshot @1 :StateSource; blocks @2 :StateSource; }

struct PendingMessages {
  # The receivers of calls that have not left their senders, and of those that have yet to run.
  unsent @0 :List(UInt64); unconfirmed @1 :List(UInt64);
  calls @2 :UInt64; bytes @3 :UInt64;
}

struct NodeEvent {
  # Agent to head. Idempotent: the head drops what it knows.
  union {
    actorAlive :group { of @0 :Incarnation; endpoint @1 :Common.Endpoint; }
    actorFailed :group { of @2 :Incarnation; failure @3 :Common.Failure; }   # its constructor threw, or it ended alone
    processEnded :group { process @4 :UInt64; failure @5 :Common.Failure; cannotRun @12 :Bool; }  # and every actor in it
    # `cannotRun`: the process never started, because this node cannot run the job's program.
    output :group { job @6 :UInt64; process @7 :UInt64; lines @8 :List(Text); dropped @9 :UInt64;
                    error @10 :Bool; unfinished @11 :Text; }
    # `error`: of its standard error. `unfinished`: what stands on the line after those, so far; it comes again, with
    # the rest. A line that begins with a carriage return takes the place of what stood there.
  }
}

interface Head {
  # Bootstrap capability of the head's port.
  join @0 (info :NodeInfo, agent :Agent, jobs :List(UInt64), was :UInt64, tasks :List(TaskKey))
    -> (node :UInt64, name :Text, membership :Membership, release :Release);
  # An agent that comes back names the node it was and the jobs it still runs. It gets its old number if it was not declared lost; with
  # another number, nothing of before may go on, except for `tasks`: those that run, or whose end no head has acknowledged.
  openJob @1 (info :JobInfo, client :JobClient) -> (job :UInt64, process :UInt64, session :Session, release :Release);
  # With info.job set a driver comes back to its job.
  admin @2 () -> (admin :Admin);
  alive @3 () -> (sure :Bool = true, head :UInt64);   # as heartbeat
}

interface Membership {
  # A node's hold on the cluster. Dropping it, or its connection, is the node's death.
  report @0 (events :List(NodeEvent)) -> ();
  heartbeat @1 () -> (sure :Bool = true, head :UInt64, intervalMs :UInt32);
  # intervalMs: the time between heartbeats that suffices, which grows with the cluster.
  # sure: no other head can have taken over, as far as the store has lately confirmed. head: its number, another with
  # each start.
  workerSession @2 (process :UInt64, client :JobClient) -> (session :Session);
  unknownActors @3 (asked :List(UInt64)) -> (obsolete :List(UInt64), unknown :List(UInt64));
  # Returns those that the head has no record of.
  nodes @4 () -> (nodes :List(NodeView));
  leave @5 (noticeMs :Int64) -> ();  # cancellable
  # The node is about to end: answered when its actors have left, or the time is over.
  checkJournals @6 (journals :List(JournalId)) -> (fates :List(JournalFate));  # Returns one fate for each journal.
  printed @7 (job :UInt64) -> ();  # cancellable
  # Answered when the job's driver, if it has one, has printed the output that was reported before.
}

# Every cluster numbers its actors from 1, so only the random key ties a journal to the cluster that owns it.
struct JournalId { actor @0 :UInt64; key @1 :UInt64; }
enum JournalFate { kept @0; deleted @1; unknown @2; }

interface Agent {
  startJob @0 (info :JobInfo, startedUnixMs :Int64, driverExited :Bool, owner :Owner) -> ();
  place @1 (placements :List(Placement)) -> ();   # outcomes come as events
  destroy @2 (actors :List(Incarnation)) -> ();   # idempotent; own processes are killed with their group
  endJob @3 (job :UInt64) -> ();                  # kills every process of the job
  shutdown @4 (reason :Text) -> ();
  logs @5 (job :UInt64, process :UInt64, lines :UInt32) -> (text :Text);
  flushOutput @6 (job :UInt64) -> ();
  # Answered when the head has been told all that the job's workers there have written.
  checkProgram @7 (job :UInt64) -> (refusal :Common.Failure);
  # Answered when the node has staged the job's program. The refusal is null unless the node cannot run it.
  # A drain moves a journal with the following three. They may be repeated.
  readJournal @8 (journal :JournalOnNode) -> (contents :JournalContents);
  storeJournal @9 (journal :JournalOnNode, contents :JournalContents) -> ();
  dropJournal @10 (journal :JournalOnNode) -> ();
  keptFiles @11 (owner :Owner, isLeaving :Bool) -> (directories :List(KeptDirectory));
  # With isLeaving, the node first keeps the files that running programs have written to its copies of their uploads.
}

interface Session {
  # What a driver or worker may ask of the head.
  spawn @0 (actors :List(ActorSpec)) -> (spawned :List(Spawned), knowsVariables :Bool, knowsServices :Bool);
  # The two flags are always true. Release 0.5 reads them.
  resolve @1 (actor :UInt64, after :UInt32, over :Bool, now :Bool) -> (state :Common.ActorState);  # cancellable
  # Answers when the actor is alive with an incarnation > after, or dead, or known to be infeasible; `over`: or
  # when incarnation `after` has ended, whatever comes next; `now`: or as soon as the head knows the actor.
  find @2 (name :Text) -> (state :Common.ActorState);
  kill @3 (actor :UInt64, noRestart :Bool) -> (over :UInt32);  # incarnations up to this one
  nodes @4 () -> (nodes :List(NodeView));
  journalLoad @5 (actor :UInt64, incarnation :UInt32) -> (snapshotAt :UInt64, snapshot :Data, blocks :List(JournalBlock),
                                                          largeSnapshot :StateSource);
  # The journal of a durable actor in the store. Only the process of the current incarnation is answered. A source
  # replaces bytes that are too many for one message.
  journalAppend @6 (actor :UInt64, incarnation :UInt32, block :JournalBlock) -> ();
  journalSnapshot @7 (actor :UInt64, incarnation :UInt32, at :UInt64, image :Data, largeImage :StateSource) -> ();
  # Takes the place of the snapshot and all blocks there are: none may be on its way, or hold a call after `at`.
  groupJoin @8 (join :GroupJoin) -> (formed :GroupFormed);  # cancellable
  # Answers when the next generation has formed, or says who is missing. May be repeated.
  groupResume @9 (group :UInt64, members :List(UInt64), formed :GroupFormed) -> ();
  # To a head that may have restarted since the generation formed.
  groupLeave @10 (group :UInt64, actor :UInt64, incarnation :UInt32) -> ();
  groupPost @11 (group :UInt64, generation :UInt64, rank :UInt32, board :UInt32, bytes :Data, patienceMs :UInt32, partial :Bool)
    -> (posts :List(GroupPost));  # cancellable
  # Shows something to the other ranks; answers with what all of them show. May be repeated.
  # With `partial`, the head adds the flight records of ranks that have not posted, or no bytes if they do not respond.
  limits @12 () -> (silenceMs :UInt32);
  # How long a node may be silent, at most, before the head declares it lost.
  flushOutput @13 () -> ();  # cancellable
  # Answered when the driver has been told all that the job's workers have written, or a node does not say so in time.
  leave @14 () -> ();  # cancellable
  # A driver's last request: its job ends. Answered as flushOutput is, when the job's processes are gone, or do not go in
  # time.
  why @15 (actor :UInt64) -> (reason :Text, className :Text);
  # Why an actor waits for its place, for people; empty: it does not.
  takeOver @16 (actor :UInt64, consent :Consent, timeoutMs :Int64, asked :ActorSpec, replacesArguments :Bool)
    -> (over :UInt32, followers :List(UInt64), knowsServices :Bool, keepsOtherArguments :Bool);  # cancellable
  # Moves an actor to the build of the asking process. Answered when that build serves, or fails if the old one is kept.
  # May be repeated. over: as in kill. asked: what the process has passed to get_or_create, if anything; the actor takes its
  # options. followers: its durable children and partitions, whose upgrades have begun; asking for them waits for those.
  lend @17 (actor :UInt64, on :Bool) -> ();
  # An actor of the asking process waits: others may have its CPUs meanwhile. It gets them back at once, and the node is
  # short of them until others end. May be repeated.
  giveWay @18 (actor :UInt64, withGang :Bool) -> (wanted :Bool, actors :List(UInt64));
  # Asks whether reservations should be returned (docs/design/policy.md). `actor` is a worker of the asking process that is
  # between two pieces of work; `withGang` says that it can return its whole gang. Without `actor`, the answer lists the wanted
  # actors that the process has spawned.
  gangCreate @19 (gang :Gang) -> (state :GangState);   # may be repeated
  gangAwait @20 (gang :UInt64, after :UInt32, now :Bool) -> (state :GangState);  # cancellable
  # Answers when it was placed more often than that, or is known to fit nowhere; `now`: at once.
  gangRemove @21 (gang :UInt64) -> ();                 # with its actors
  retainProgram @22 () -> ();  # cancellable
  # Returns when the head has stored the program that the job's detached actors need. A driver waits for it before it exits.
  stateToRestore @23 (actor :UInt64, incarnation :UInt32) -> (source :StateSource);
  # For the process of an incarnation with Recovery.restores.
  keptMessages @24 (of :Incarnation, count :UInt64, why :Text) -> ();
  # A durable actor of the asking process cannot deliver that many messages. It repeats this every second.
  lostMessages @25 (why :Text) -> ();
  # One-way messages of a remote function were lost, and nothing has handled that.
  pendingMessages @26 () -> (pending :PendingMessages, loss :Text);  # cancellable
  # For a driver that is about to exit: the messages from its workers to actors whose state outlives the job.
  endsWithJob @27 (actor :UInt64) -> (ends :Bool);  # Whether no state of the actor outlives the asking driver's job.
  mayRestore @28 (of :Incarnation) -> ();  # cancellable
  # The incarnation has loaded the exported state. Returns when it may replace its journal, together with its service.
}

struct GroupRank { actor @0 :UInt64; incarnation @1 :UInt32; process @2 :UInt64; node @3 :UInt64; }
struct GroupPost { rank @0 :UInt32; bytes @1 :Data; }
struct GroupFormed { generation @0 :UInt64; ranks @1 :List(GroupRank); }
struct GroupJoin {
  # Mirrors gcs::GroupJoin (gcs/groups/group_table.h); process and node of the rank are filled in by the head.
  group @0 :UInt64; members @1 :List(UInt64); rank @2 :GroupRank;
  after @3 :UInt64; reform @4 :Bool; keepOrder @5 :Bool; patienceMs @6 :UInt32;
}

struct JournalBlock { first @0 :UInt64; bytes @1 :Data; largeBytes @2 :StateSource; }

interface JobClient {
  # Calls from the head to a driver or worker; unsolicited news, batched.
  changed @0 (states :List(Common.ActorState)) -> ();   # of actors spawned through this session
  output @1 (process :UInt64, node :Text, lines :List(Text), dropped :UInt64, error :Bool, unfinished :Text) -> ();
  nodeLost @2 (node :UInt64) -> ();   # its incarnations are fenced: their links are to be dropped
  groupBroken @3 (group :UInt64, generation :UInt64, rank :UInt32, failure :Common.Failure) -> ();
  leaveSoon @4 (noticeMs :UInt32, why :Text) -> ();
  # The actors of this process must leave their places. Answered when they have saved what they want to.
  readProgramFile @5 (index :UInt32, at :UInt64) -> (bytes :Data);
  # Returns the next piece of a file in the driver's manifest, or no bytes at the end of the file.
  stacks @6 () -> (text :Text);
  # Returns the stack of each thread that runs the program's code.
  flightRecord @7 (group :UInt64, actor :UInt64) -> (record :Data);
  # Returns the encoded RankReport of a member of a stalled group (runtime/group/flight_recorder.h).
  handOver @8 (of :Incarnation, obsolete1 :Bool, pause :Pause) -> (keepsPause :Bool);
  # The durable actor stops serving and takes a snapshot. It serves again if that fails, or after 10 s.
  # With a pause that it keeps, it takes no snapshot, and serves again when the pause has ended.
  exportState @9 (of :Incarnation) -> (source :StateSource);
  waits @10 () -> (report :Waits.WaitReport);
  deadlock @11 (text :Text, fails :Bool, request :UInt64) -> ();
  # With `fails`, the awaited request with that key fails with this text. Otherwise, the text is a warning.
  pendingMessages @12 () -> (pending :PendingMessages);
  # It covers the messages that were made before the first such request.
  settleMessages @13 (of :Incarnation, discards :Bool) -> ();  # As in Admin.
}

interface WorkersAgent @0xc81be73999c7039f {
  # Bootstrap capability an agent gives its worker over the inherited socket.
  register @0 (worker :Worker, client :JobClient, endpoint :Common.Endpoint, fingerprint :UInt64)
    -> (job :UInt64);
  # The session follows, by newSession.
  report @1 (events :List(NodeEvent)) -> ();
}

interface Worker {
  place @0 (placements :List(Placement)) -> ();
  destroy @1 (actors :List(Incarnation)) -> ();
  newSession @2 (session :Session) -> ();   # the head, or the way to it, is another one now
  ping @3 () -> ();                         # answered at once, whatever its actors do
  end @4 () -> ();                          # ends all actors; answers when their destructors have run, or cannot
  flushOutput @5 () -> ();                  # writes what the C library keeps of standard output
}

struct NodeView {
  node @0 :UInt64; name @1 :Text; alive @2 :Bool; address @3 :Text; hostId @4 :Text; pid @5 :Int32;
  total @6 :List(Common.Amount); free @7 :List(Common.Amount);
  actors @8 :UInt32; joinedUnix @9 :Int64; reason @10 :Text;
  lost @11 :Bool;           # for good; one that is neither alive nor lost may come back
  objectsPath @12 :Text; objectsPort @13 :UInt16;  # as in NodeInfo
  faults @14 :List(NodeFault);
  closed @15 :Bool;         # It is draining or out of service.
  usersObjectsPath @16 :Text;  # As in NodeInfo.
  setsClosed @17 :Bool;     # Always true. Release 0.5 reads it.
  hostedActors @18 :Int32 = -1;  # Unlike `actors`, it counts no bundles, but the actors in them.
}
struct JobView {
  job @0 :UInt64; name @1 :Text; phase @2 :Text; pid @3 :Int32; hostId @4 :Text;
  actors @5 :UInt32; startedUnix @6 :Int64; endedUnix @7 :Int64; reason @8 :Text;
}
struct ActorView {
  state @0 :Common.ActorState; job @1 :UInt64; name @2 :Text; node @3 :Text; pid @4 :Int32;
  restarts @5 :UInt32; isolation @6 :Common.Isolation; resources @7 :List(Common.Amount);
  gpus @8 :List(UInt16); waiting @9 :Text;  # why a pending actor waits
  durability @10 :Durability; journalNode @11 :Text;  # The latter has the files of a journal on a node.
  partitioning @12 :KeyPartitioning;
  keptMessages @13 :UInt64; whyKept @14 :Text;  # As in Session.keptMessages.
}
struct ClusterView {
  headPid @0 :Int32; address @1 :Text; startedUnix @2 :Int64; version @3 :Text; storeState @4 :Text;
  nodes @5 :List(NodeView); jobsRunning @6 :UInt32;
  pending @7 :UInt32; starting @8 :UInt32; alive @9 :UInt32; restarting @10 :UInt32; dead @11 :UInt32;
  warnings @12 :List(Text);     # infeasible actors, quarantined records, a store that is away
  storeAwaySince @13 :Int64;    # Unix seconds; 0: it is ready
  encrypted @14 :Bool;          # The head requires TLS.
  users @15 :UInt32;            # Those who are not revoked.
  isolationProblems @16 :List(Text);  # Of the nodes, if the cluster has users. They are among the warnings too.
  temporary @17 :Bool;          # The cluster ends with the program that has started it, and no node will join.
}

struct Queue {
  name @0 :Text; parent @1 :Text; weight @2 :Float64 = 1;
  quota @3 :List(Common.Amount); limit @4 :List(Common.Amount); borrows @5 :Bool = true;
  forbidden @6 :List(Text);  # The resources whose limit is 0.
  defaultTimeLimitMs @7 :Int64; maxTimeLimitMs @8 :Int64;  # With 0, the parent's value applies.
  members @9 :List(Text);    # If it is null, the queue does not restrict who may use it.
  maxPriority @10 :Int32;    # For users who are not administrators.
  maxGracePeriodMs @11 :Int64; defaultMemoryPerCpu @12 :Float64;  # With 0, the parent's value applies.
  nodeNames @13 :List(Text); nodeLabels @14 :List(Text);  # It uses the named nodes, and those with all these labels.
  userLimit @15 :List(Common.Amount); userJobs @16 :UInt32;  # For each user. With 0, running jobs are not limited.
  reclaimsAll @17 :Bool;     # It also preempts borrowers that are not preemptible.
}
struct QueueView {
  queue @0 :Queue; waiting @1 :UInt32; running @2 :UInt32;  # gangs in it and below it
  used @3 :List(Common.Amount); share @4 :Float64;          # of the cluster, by the resource of which it has most
  nodes @5 :List(Text);  # The known nodes that it may use, also those that are down.
}
struct NodeQuery {       # Describes a batch job that is about to be submitted.
  queue @0 :Text; environment @1 :List(Text);  # Without a queue, the environment decides, as in a submission.
  durationMs @2 :Int64;  # How long a new node must last, or 0.
}
struct LaunchableNodes { total @0 :List(Common.Amount); count @1 :UInt32; }
struct GangView {
  # The gang of batch job N is named "job N". Admin.queues returns at most 100 such gangs that are waiting.
  spec @0 :Gang; state @1 :GangState; job @2 :UInt64; submittedUnix @3 :Int64; removed @4 :Bool;
}

interface Admin {
  status @0 () -> (cluster :ClusterView);
  nodes @1 (forJob :NodeQuery) -> (nodes :List(NodeView), launchable :List(LaunchableNodes), isBound :Bool,
                                   defaultMemoryPerCpu :Float64);
  # With forJob, it returns only the nodes of the job's queue, those that the autoscaler could add to them, and
  # the queue's settings.
  jobs @2 () -> (jobs :List(JobView));
  actors @3 (limit :UInt32, job :UInt64, onlyDurable :Bool) -> (actors :List(ActorView), total :UInt32);
  kill @4 (target :Text, noRestart :Bool) -> (what :Text);   # an actor's id or name, "job:ID", "node:NAME"
  logs @5 (target :Text, lines :UInt32) -> (text :Text);  # cancellable: an actor's id or name, or "job:ID"
  # Detached durable actors sleep until their cluster is started again on the same state, unless `forget`.
  shutdown @6 (forget :Bool) -> ();
  leave @7 () -> ();  # the head alone ends; everybody waits for the next one
  drain @8 (node :Text, on :Bool, noticeMs :Int64, reason :Text) -> (what :Text);
  # Nothing new comes to the node, or does again. noticeMs: so long after, at most, what is there has left; -1: it stays.
  queues @9 () -> (queues :List(QueueView), gangs :List(GangView), defaultQueue :Text);  # The last is the caller's.
  setQueues @10 (queues :List(Queue), halfLifeMs :Int64) -> ();  # all of them; kept in the store
  # The target of the following is the ID or name of a durable actor, which may be stopped.
  obsolete11 @11 () -> ();
  obsolete12 @12 () -> ();
  exportService @17 (target :Text) -> (actors :List(ExportedActor), cluster :Text);  # cancellable
  # Returns the target and all of its followers as of one moment, each after its owner.
  restoreService @18 (target :Text, actors :List(ExportedActor), cluster :Text, consent :Consent) -> (note :Text);  # cancellable
  resume @13 (target :Text) -> ();       # A stopped actor runs again, detached.
  deleteState @14 (target :Text) -> ();  # It also terminates the actor.
  vacate @15 (node :Text) -> (left :UInt64, held :UInt64, journals :UInt64, journalProblem :Text);
  # Moves a draining node's objects, as OtherStore.vacate does, and counts the journals that have yet to leave it.
  settleMessages @16 (target :Text, discards :Bool) -> ();  # cancellable
  # A durable actor sends the messages that it keeps again, or discards them.
  keptFiles @19 () -> (directories :List(KeptDirectory), problems :List(Text));  # The caller's, on the head and on all nodes.
}
