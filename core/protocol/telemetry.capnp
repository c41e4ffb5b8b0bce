@0xd3a8f61c47b2e905;
# What processes and nodes tell the head about their work, and how people ask for it (docs/design/telemetry.md).

using Cxx = import "/capnp/c++.capnp";
using Cluster = import "cluster.capnp";
using Fleet = import "fleet.capnp";
$Cxx.namespace("troupe::wire");

struct Telemetry {
  # Mirrors telemetry::Report (core/telemetry/report.h).
  struct Sample {
    kind @0 :UInt8; name @1 :Text; labels @2 :Text; help @3 :Text; value @4 :Float64;
    bounds @5 :List(Float64); counts @6 :List(UInt64);
  }
  struct Slice {
    name @0 :Text; kind @1 :Text; detail @2 :Text; begin @3 :Int64; length @4 :Int64; thread @5 :Int32;
    from @6 :UInt64; to @7 :UInt64;
  }
  struct Note { board @0 :Text; key @1 :Text; text @2 :Text; lasts @3 :Bool; }
  struct Use { process @0 :UInt64; cpu @1 :Float64; memory @2 :UInt64; }
  struct Ending { what @0 :Text; why @1 :Text; failed @2 :Bool; }
  samples @0 :List(Sample); slices @1 :List(Slice); notes @2 :List(Note); uses @3 :List(Use); endings @4 :List(Ending);
  price @5 :Float64; last @6 :Bool;
}

interface Observed {
  observe @0 (report :Telemetry) -> (recordMs :UInt32);  # for so long a timeline is wanted
}
interface ObservedSession extends(Cluster.Session, Observed) {}
interface ObservedMembership extends(Cluster.Membership, Observed) {}

struct Search {
  # What is empty or 0 does not count. `words` occur somewhere, in small or capital letters. sort: a key, "-key" falling.
  words @0 :Text; state @1 :Text; node @2 :Text; job @3 :UInt64; sinceUnix @4 :Int64; sort @5 :Text;
  skip @6 :UInt32; limit @7 :UInt32;
}
struct FoundActor { view @0 :Cluster.ActorView; cpu @1 :Float64; memory @2 :UInt64; sinceUnix @3 :Int64; }
struct FoundJob { view @0 :Cluster.JobView; user @1 :Text; command @2 :Text; cost @3 :Float64; }

interface ObserverAdmin extends(Fleet.FleetAdmin) {
  # What Head.admin gives. The forms of JSON stand in the headers of gcs/observer.
  changes @0 () -> (tables :UInt64, reports :UInt64);  # numbers that differ when something may
  findActors @1 (search :Search) -> (actors :List(FoundActor), total :UInt32);
  findJobs @2 () -> (jobs :List(FoundJob));
  events @3 (search :Search) -> (json :Text);
  notes @4 (board :Text, since :UInt64) -> (json :Text);
  alarms @5 () -> (alarms :List(Text));
  metrics @6 () -> (text :Text);
  record @7 (ms :UInt32) -> ();
  timeline @8 (job :UInt64, from :UInt64) -> (json :Text);
  overview @9 () -> (json :Text);
  stacks @10 (target :Text) -> (text :Text);  # The target is an actor's ID or name, or job:ID for a driver.
}
