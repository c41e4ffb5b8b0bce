@0xf3c7a1d59b2e6084;
# Batch jobs: what users submit, what the head orders from nodes, and what both report (docs/design/jobs.md).
#
# An attempt of a job has one task on each node that runs its command. Commands, paths and environments are Data,
# because they need not be UTF-8. Times are Unix milliseconds on the head's clock, and 0 means "none".

using Cxx = import "/capnp/c++.capnp";
using Common = import "common.capnp";
using Cluster = import "cluster.capnp";
using Telemetry = import "telemetry.capnp";
$Cxx.namespace("troupe::wire");

enum JobLaunch {
  once @0;  # The command runs in the first bundle. Bundles may share a node.
  node @1;  # The command runs once on each of several distinct nodes.
  gpu @2;   # The command runs once for each GPU, or once on each node if the job has no GPUs.
}

struct JobSpec {
  name @0 :Text;
  user @1 :Text;                      # NAME@HOST
  command @2 :List(Data);             # It is empty only if `interactive` is set.
  workdir @3 :Data;                   # An absolute path.
  environment @4 :List(Data);         # All NAME=value entries. Views omit it.
  tree @5 :Text;                      # The blob of an uploaded working directory. The job runs in a copy of it.
  uploadName @6 :Text;                # The name that keeps those blobs. The head drops it when the job has finished.
  resources @7 :List(Common.Amount);  # Of each bundle. Labels and "node=NAME" are resources too (core/base/labels.h).
  nodes @8 :UInt32 = 1;
  launch @9 :JobLaunch;
  queue @10 :Text;                    # Empty selects the default queue.
  priority @11 :Int32;
  estimateMs @12 :Int64;
  timeLimitMs @13 :Int64;             # Of each attempt. The head fills in the queue's default.
  graceMs @14 :Int64 = 10000;
  retries @15 :UInt32;
  preemptible @16 :Bool;
  output @17 :Data;                   # Absolute paths with the patterns %j, %A, %a, %n and %%, or empty.
  error @18 :Data;
  after @19 :List(UInt64);            # Jobs or arrays that must succeed first.
  arrayLimit @20 :UInt32;             # The maximum number of the array's jobs that run at once, or 0.
  interactive @21 :Bool;              # The job holds its resources for as long as a command is attached to it.
  topology @22 :Cluster.TopologyRequest;
  owner @23 :Text;                    # As in Cluster.JobInfo.
  afterAny @24 :List(UInt64);         # Jobs or arrays that must finish first, in any state.
  afterFailure @25 :List(UInt64);     # Jobs or arrays that must finish first, and not succeed.
  beginUnixMs @26 :Int64;             # It does not start before this time.
  excludedNodes @27 :List(Text);      # It does not run on nodes with these names.
  isSlurmScript @28 :Bool;            # Only rank 0 runs the command, and the other tasks hold their nodes for its steps.
  requirements @29 :Data;             # A requirements file of pip: absolute, or relative to an uploaded directory.
  image @30 :Data;                    # The container image in which the command runs.
  noRequeue @31 :Bool;                # An eviction or the loss of a node counts as a failure.
  allowedNodes @32 :List(Text);       # Unless it is empty, the job runs only on nodes with these names.
  takesWholeNodes @33 :Bool;          # It runs only on nodes that have no more CPUs than a bundle.
  comment @34 :Text;
  isSingleton @35 :Bool;              # The head adds the user's unfinished jobs with the same name to `afterAny`.
  scriptPath @36 :Data;               # The file from which a Slurm script was copied, if any.
}

enum BatchState { waiting @0; running @1; stopping @2; succeeded @3; failed @4; stopped @5; }

enum WaitReason {
  # core/cluster/job_states.h describes them.
  none @0; held @1; dependency @2; arrayLimit @3; retryDelay @4; resources @5; queueLimit @6; newNodes @7;
  unusableNodes @8; infeasible @9; beginTime @10;
}

enum AttemptCause {
  # Why an attempt ended. Nodes report only the causes up to `notStarted`.
  none @0;         # It is still running.
  exited @1;       # The command exited, was killed by another process, or could not be executed.
  timeLimit @2;
  outOfMemory @3;
  nodeLost @4;     # The node shut down, failed, or lost the task's supervisor.
  stopped @5;      # For a node, this is any request of the head.
  notStarted @6;   # The node was shutting down or faulty, and never started the command.
  killed @7;
  preempted @8;
  drained @9;
  overran @10;     # It was backfilled, exceeded its estimate, and gave way.
  requeued @11;
}

struct TaskUse {
  # What the processes of a task have used. Memory is counted as for the memory limit.
  elapsedMs @0 :Int64;         # Since the task's start, or 0 if there is no measurement.
  cpuMs @1 :Int64;
  cpus @2 :Float32;            # The average since the previous measurement.
  memory @3 :UInt64;
  peakMemory @4 :UInt64;
  gpuBusy @5 :Float32 = -1;    # The recent average of its GPUs, from 0 to 1, or -1 if that is unknown.
  gpuMemory @6 :UInt64;        # Of its fullest GPU.
}

struct AttemptUse {
  struct Sample {
    # It averages the readings of an interval. CPUs are the sum of all tasks, and memory is the maximum of one.
    seconds @0 :UInt32; cpus @1 :Float32; memoryMib @2 :UInt32; gpuBusy @3 :Float32; readings @4 :UInt32;
  }
  tasks @0 :List(TaskUse);     # The latest report of each rank.
  gpuBusyMs @1 :Float64;       # These two are sums over the tasks. Their ratio is the GPUs' utilization.
  gpuMeasuredMs @2 :Int64;
  peakGpuMemory @3 :UInt64;
  samples @4 :List(Sample);
  sampleSeconds @5 :UInt32 = 1;  # The interval. It doubles when there are too many samples.
}

struct Attempt {
  number @0 :UInt32;           # From 1.
  nodes @1 :List(Text);        # Of each bundle.
  tasks @2 :UInt32;            # The first this many bundles have a task, and so a log.
  startedUnixMs @3 :Int64;
  endedUnixMs @4 :Int64;
  cause @5 :AttemptCause;
  status @6 :Int32 = -1;       # As a shell reports it, or -1 if there is none.
  message @7 :Text;            # For example, "exited with status 3".
  failedNode @8 :Text;         # The node of the first failure.
  lastLines @9 :Data;          # Of the process that failed first, for --launch.
  use @10 :AttemptUse;         # Views have it only with details.
}

struct BatchJob {
  job @0 :UInt64;
  submission @1 :UInt64;       # The ID of its array, or else `job`. It identifies the spec.
  arrayIndex @2 :Int64 = -1;
  state @3 :BatchState;
  held @4 :Bool;
  reason @5 :Text;             # Why it is waiting, or how it ended.
  status @6 :Int32 = -1;       # The exit status of a finished job, or -1 if there is none.
  attempts @7 :UInt32;         # The starts that count toward `retries`.
  starts @8 :UInt32;           # All starts. This is the number of the latest attempt.
  submittedUnixMs @9 :Int64;
  beganUnixMs @10 :Int64;      # Of the first attempt.
  endedUnixMs @11 :Int64;
  runMs @12 :Int64;            # Of all attempts together.
  history @13 :List(Attempt);  # The oldest is first. It has at most 50, or only the latest unless details are requested.
  waitReason @14 :WaitReason;  # Only views have it.
}

struct Submission { id @0 :UInt64; spec @1 :JobSpec; arraySize @2 :UInt32; }  # arraySize is 0 for a single job.

struct JobFilter {
  # A job must match every field that is set.
  ids @0 :List(UInt64);        # Jobs or arrays. An unknown ID fails the call with not_found.
  states @1 :List(BatchState);
  user @2 :Text;               # NAME or NAME@HOST
  queue @3 :Text;
  name @4 :Text;
  node @5 :Text;
  words @6 :Text;              # A part of the name, user, queue or ID, in any case.
}

struct JobChange {
  union {
    stop :group { maxGraceMs @0 :Int64 = -1; }  # With -1, each job gets its own grace period. It also stops programs.
    requeue @1 :Void;
    signal @2 :Int32;                           # Adding 256 sends it to the steps of a Slurm script instead.
    update :group { timeLimitMs @3 :Int64 = -1; hasPriority @4 :Bool; priority @5 :Int32; queue @6 :Text; }
    # A negative time limit and an empty queue leave those as they are.
  }
}

struct JobUsage {
  user @0 :Text; queue @1 :Text;
  attempts @2 :UInt64;         # The reservations that have started.
  cpuSeconds @3 :Float64; gpuSeconds @4 :Float64; cost @5 :Float64;
}

struct LogChunk {
  # Positions count the bytes of a task's standard output and standard error together.
  struct Piece { isError @0 :Bool; bytes @1 :Data; }
  start @0 :UInt64;            # Of the first piece. Bytes between the requested position and this one are lost.
  pieces @1 :List(Piece);      # Contiguous, and about 1 MiB at most.
  size @2 :UInt64;             # The number of bytes that the task is known to have written.
  isFromHead @3 :Bool;         # The node is unavailable or has deleted the log, so this is the tail that the head keeps.
  writeError @4 :Int32;        # The errno with which the node has failed to write a part of the log, or 0.
}

struct ExecRequest {
  command @0 :List(Data);
  terminal @1 :Bool;           # The command gets a pseudo-terminal.
  rows @2 :UInt16;
  columns @3 :UInt16;
  term @4 :Text;               # The value of TERM.
  session @5 :Text;            # A random ID. With it, the command outlives a lost connection for some time.
  resumes @6 :Bool;            # The session must exist. Its job may have ended.
  port @7 :UInt16;             # If it is set, the streams are those of a connection to this port, and no command runs.
}

interface AttachedProcess {
  # A command in the allocation of a running job. It is terminated when the task ends, and when this capability is
  # dropped and no client resumes its session.
  write @0 (bytes :Data, position :UInt64) -> ();  # cancellable
  # One call may be in flight. It returns when the process's input has taken the bytes. In a session, `position` counts
  # the bytes before these, so that a call can be repeated.
  closeInput @1 () -> ();
  resize @2 (rows :UInt16, columns :UInt16) -> ();
  read @3 (received :UInt64) -> (bytes :Data, isError :Bool, status :Int32 = -1);  # cancellable
  # One call may be in flight. It waits for output. After the last output, it returns the exit status. In a session,
  # `received` counts the results that have arrived, and a lost result is sent again.
  keepAlive @4 () -> ();
  # A client calls it once a second, so that the node can tell a closed connection from an outage.
  terminate @5 () -> ();
}

interface JobsAdmin extends(Telemetry.ObserverAdmin) {
  # Head.admin returns this. Calls that change something return when the change is durable.
  submitJob @0 (spec :JobSpec, arrayIndexes :List(UInt32), held :Bool) -> (id :UInt64, reason :Text);
  # The jobs of an array have the IDs that follow `id`, in the order of their indexes. `reason` says why the first job
  # has to wait, if it does.
  listJobs @1 (filter :JobFilter, skip :UInt32, limit :UInt32, newestFirst :Bool, details :Bool, afterId :UInt64, withPrograms :Bool,
               withEndedPrograms :Bool, foldsArrays :Bool, sinceUnixMs :Int64, untilUnixMs :Int64 = 0x7fffffffffffffff)
    -> (jobs :List(BatchJob), submissions :List(Submission), total :UInt32, programs :List(BatchJob), programSpecs :List(Submission),
        stateCounts :List(List(UInt32)));
  # Returns at most 20,000 jobs in the order of their IDs, and their submissions. `total` counts all matches whose ID is
  # greater than `afterId`. `withPrograms` adds the programs that reserve resources, which `total` does not count.
  # Programs that have ended have the state `stopped`. The times select the batch jobs that waited or ran between them.
  # With `foldsArrays`, one job stands for all matches in its array, and has their number for each BatchState at its position
  # in `stateCounts`.
  awaitJobs @2 (ids :List(UInt64), timeoutMs :UInt32, blockedJob :UInt64, blockedWorker :UInt64)
    -> (finished :Bool, deadlock :Text);  # cancellable
  # Returns when all these jobs and arrays have finished, or after the timeout. The caller may name the batch job or the worker
  # process that can do nothing until then. `deadlock` is a warning for that work.
  stopJobs @3 (filter :JobFilter, user :Text) -> (jobs :List(UInt64));
  # Each of these three returns the unfinished jobs that it has changed. `user` is the caller.
  holdJobs @4 (filter :JobFilter) -> (jobs :List(UInt64));
  releaseJobs @5 (filter :JobFilter) -> (jobs :List(UInt64));
  jobUsage @6 () -> (usage :List(JobUsage));
  readJobLog @7 (job :UInt64, attempt :UInt32, rank :UInt32, position :UInt64, lastLines :UInt32) -> (chunk :LogChunk);  # cancellable
  # With `lastLines`, the chunk starts at a position after which at least that many lines follow, if the log has them.
  execInJob @8 (job :UInt64, rank :UInt32, request :ExecRequest) -> (process :AttachedProcess);
  changeJobs @9 (filter :JobFilter, user :Text, change :JobChange) -> (jobs :List(UInt64), programs :List(UInt64));
  # Returns the unfinished jobs and the programs that it has changed.
  usageReport @10 (sinceUnixMs :Int64, untilUnixMs :Int64) -> (usage :List(JobUsage), exactSinceUnixMs :Int64, omitsUndated :Bool);
  # Mirrors gcs::UsageReport (gcs/jobs/usage_ledger.h).
  supportsJobOptions @11 () -> (hasSingleton :Bool);
  # A head without it ignores the fields of JobSpec from `afterAny` on, and one that returns false those from `comment` on.
}

struct Task {
  key @0 :Cluster.TaskKey;
  spec @1 :JobSpec;
  gang @2 :UInt64;             # The job's reservation, for TROUPE_GANG.
  gpus @3 :List(UInt16);       # The node's GPU slots.
  arrayJob @4 :UInt64;
  arrayIndex @5 :Int64 = -1;
  masterAddress @6 :Text;      # Of rank 0.
  masterPort @7 :UInt16;       # If it is 0 and the launch is not `once`, the node reserves a port and reports it.
  agentTimeoutMs @8 :Int64;    # The supervisor stops the command after this time without a node agent.
  appendsOutput @9 :Bool;      # An earlier attempt has started this rank, so its output files are not truncated.
  owner @10 :Cluster.Owner;
  nodeNames @11 :List(Text);   # Of all ranks, for a Slurm script.
}

struct TaskStatus {
  key @0 :Cluster.TaskKey;
  port @1 :UInt16;
  cause @2 :AttemptCause;      # It is `none` until all processes of the task have exited.
  status @3 :Int32 = -1;
  message @4 :Text;
  lastLines @5 :Data;
  durationMs @6 :Int64;
  logSize @7 :UInt64;
  logTail @8 :Data;            # At most 64 KiB that end at logSize. It may omit bytes that this head has acknowledged.
  use @9 :TaskUse;
}

interface TaskAgent extends(Cluster.Agent) {
  # A node gives this to the head. runTask and stopTask are idempotent.
  runTask @0 (task :Task) -> ();
  stopTask @1 (key :Cluster.TaskKey, graceMs :Int64) -> ();
  # Sends SIGTERM once, and SIGKILL after the shortest grace period that was requested.
  readTaskLog @2 (key :Cluster.TaskKey, position :UInt64, lastLines :UInt32) -> (chunk :LogChunk);  # cancellable
  # Fails with not_found if the node has no such log.
  execInTask @3 (task :Task, request :ExecRequest) -> (process :AttachedProcess);
  changeTask @4 (key :Cluster.TaskKey, timeLimitMs :Int64 = -1, signal :Int32) -> ();
  # Sets the time limit unless it is negative, and sends the signal to the command unless it is 0.
}

interface TaskMembership extends(Telemetry.ObservedMembership) {
  # Head.join returns this.
  reportTasks @0 (tasks :List(TaskStatus), closed :Bool) -> ();
  # Returns when the statuses are durable. The node reports a task when it starts, has new output, or ends, and again
  # after each join. `closed` says that the node is shutting down and starts no more tasks.
  reportFaults @1 (faults :List(Cluster.NodeFault), isChecked :Bool) -> ();
  # Returns when the faults are durable. It is idempotent.
  checkClaim @2 (claim :Text) -> (isValid :Bool, mayRun :Bool);
  # Tells whether the token of a user or a job is still valid, and whether its holder may run programs.
}

# The records of the control store. A record with a later version is moved to the quarantine.

struct SubmissionRecord { version @0 :UInt16 = 1; submission @1 :Submission; }

struct BatchJobRecord {
  struct Place { node @0 :UInt64; state @1 :UInt8; giveUpUnixMs @2 :Int64; }
  version @0 :UInt16 = 1;
  job @1 :BatchJob;
  places @2 :List(Place);      # Of the running attempt's tasks.
  port @3 :UInt16;
  failures @4 :UInt32;         # In a row.
  retryUnixMs @5 :Int64;
  finishOrder @6 :UInt64;
  backfilled @7 :Bool;
  overran @8 :Bool;
  graceMs @9 :Int64;           # Of an attempt that is being stopped.
  obsolete10 @10 :UInt64;
  obsolete11 @11 :UInt32;
  wasKilled @12 :Bool;
  takesChanges @13 :Bool;      # This and the next are always true. Release 0.5 reads them.
  signalsSteps @14 :Bool;
}

struct JobOutputRecord {
  struct Tail { attempt @0 :UInt32; rank @1 :UInt32; size @2 :UInt64; bytes @3 :Data; }
  version @0 :UInt16 = 1;
  tails @1 :List(Tail);
}

struct JobUsageRecord { version @0 :UInt16 = 1; usage @1 :JobUsage; }  # A total that a release before 0.4 has recorded.

struct UsagePageRecord {
  struct Interval { startUnixMs @0 :Int64; endUnixMs @1 :Int64; usage @2 :JobUsage; }
  version @0 :UInt16 = 1;
  intervals @1 :List(Interval);
}
