@0xe6b1f4a07d35c892;
# Mirrors core/cluster/waits.h.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct WaitTarget { kind @0 :UInt8; id @1 :UInt64; call @2 :UInt64; }
struct AwaitedRequest { key @0 :UInt64; targets @1 :List(WaitTarget); }
struct Wait { role @0 :UInt8; actor @1 :UInt64; caller @2 :UInt64; call @3 :UInt64; requests @4 :List(AwaitedRequest); hasLongTimeout @5 :Bool; }
struct WaitReport { isActive @0 :Bool; hasRunningThread @1 :Bool; waits @2 :List(Wait); backlogged @3 :List(UInt64); }
