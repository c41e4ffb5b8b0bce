@0xddb4d6a7a9e4718c;
# Records of the control store as they lie in Redis: hash field = id, value = one packed message.

using Cxx = import "/capnp/c++.capnp";
using Common = import "common.capnp";
using Cluster = import "cluster.capnp";
$Cxx.namespace("troupe::wire");

struct NodeRecord {
  info @0 :Cluster.NodeInfo; alive @1 :Bool; joinedUnix @2 :Int64; reason @3 :Text; faults @4 :List(Cluster.NodeFault);
  drain @5 :Drain;                  # It is null unless an operator has drained the node.
  isDown @6 :Bool;                  # It was lost without notice.
  wasAutoscaled @7 :Bool;           # It is dead, and no node will have its name again.
}
struct Drain { reason @0 :Text; emptyByUnixMs @1 :Int64; }
struct AllocationTerms {
  # Mirrors gcs::AllocationTerms. Releases before 0.4 do not store it.
  user @0 :Text; sinceUnixMs @1 :Int64; price @2 :Float64; isRenewed @3 :Bool;
}
struct JobRecord {
  info @0 :Cluster.JobInfo; ended @1 :Bool; startedUnix @2 :Int64; endedUnix @3 :Int64; reason @4 :Text; process @5 :UInt64;
  queue @6 :Text;  # Of a job that has requested resources, and has ended.
}
struct ActorRecord {
  spec @0 :Cluster.ActorSpec; job @1 :UInt64; incarnation @2 :UInt32; phase @3 :Common.ActorPhase;
  node @4 :UInt64; process @5 :UInt64; gpus @6 :List(UInt16); restarts @7 :UInt32; failure @8 :Common.Failure;
  served @9 :Bool; home @10 :Text;  # durable: some incarnation was alive; the node that has its files
  history @11 :RestartHistory;      # of a living one that has failed
  heir @12 :UInt64;                 # the job of its next incarnation, when that is another one
  bundle @13 :UInt32;               # of its gang, which holds its place for it, from 1; 0: it holds its own
  stopped @14 :Bool; resumedAs @15 :UInt64; upgrade @16 :Upgrade;  # As in gcs::ActorRecord.
  terms @17 :AllocationTerms;
  lender @18 :UInt64;               # The actor whose reservation it uses, or 0.
  nextSpec @19 :Cluster.ActorSpec;  # That of its next incarnation, if it differs.
}
struct Upgrade {
  from @0 :UInt64; to @1 :UInt64; consent @2 :Cluster.Consent; isTrial @3 :Bool;
  fromSpec @4 :Cluster.ActorSpec; toSpec @5 :Cluster.ActorSpec; fromHome @6 :Text;  # Releases before 0.5 do not store these.
}
struct GangRecord {
  spec @0 :Cluster.Gang; job @1 :UInt64; epoch @2 :UInt32; submittedUnixMs @3 :Int64;
  parts @4 :List(Part);             # what it holds, a part for each bundle; none: it waits
  removed @5 :Bool;                 # it goes when its last actor has gone
  queues @6 :QueueTree;             # of the record with number 0, which has nothing else
  terms @7 :AllocationTerms;
}
struct QueueTree { queues @0 :List(Cluster.Queue); halfLifeMs @1 :Int64; }
struct InstanceRecord {
  # A node that comes and goes by itself.
  version @0 :UInt16 = 1;           # one with another is not used: it is moved to the quarantine
  type @1 :Text; engine @2 :Text; name @3 :Text; why @4 :Text; sinceUnixMs @5 :Int64;
  phase @6 :UInt8;                  # gcs::InstancePhase
}
struct Part { node @0 :UInt64; gpus @1 :List(UInt16); }
struct RestartHistory {
  failedUnixMs @0 :Int64; strikes @1 :UInt32; suspect @2 :UInt64; suspectFailures @3 :UInt16;
  recentUnixMs @4 :List(Int64);     # restarts within the window, the newest 100
}
