@0xb7d1c5a93e0f4826;
# Nodes that come and go by themselves, as people see them.

using Cxx = import "/capnp/c++.capnp";
using Common = import "common.capnp";
using Cluster = import "cluster.capnp";
$Cxx.namespace("troupe::wire");

struct InstanceView {
  name @0 :Text; type @1 :Text; engine @2 :Text; phase @3 :Text;  # gcs::InstancePhase
  sinceUnix @4 :Int64; note @5 :Text; total @6 :List(Common.Amount);
}
struct NodeTypeView {
  name @0 :Text; engine @1 :Text; resources @2 :List(Common.Amount); least @3 :UInt32; most @4 :UInt32;
  nodes @5 :UInt32;                 # of those that are there or on their way
}
struct FleetView {
  types @0 :List(NodeTypeView);     # none: nodes come and go by hand
  instances @1 :List(InstanceView); # the last that have gone are among them
  notes @2 :List(Text);             # what waits in vain, and why
}

interface FleetAdmin extends(Cluster.Admin) {
  # What Head.admin gives.
  fleet @0 () -> (fleet :FleetView);
  dashboard @1 () -> (port :UInt16, url :Text);  # Port 0: there is none. Without a URL, it is HTTP on loopback.
}
