@0xe1b9d0f74c2a6a35;
# Files that the head keeps for all nodes, by the hash of their content (core/blobs).

using Cxx = import "/capnp/c++.capnp";
using Cluster = import "cluster.capnp";
using Objects = import "objects.capnp";
$Cxx.namespace("troupe::wire");

interface Door extends(Cluster.Head) {
  # The bootstrap capability of the head's port.
  blobs @0 () -> (store :BlobStore);
  programFile @1 (job :UInt64, index :UInt32) -> (blob :Text);
  # Returns when a file of the job's manifest is in the head's blob store.
}

interface NodeDoor extends(Objects.OtherStore) {
  # The bootstrap capability of a node's port for other nodes.
  blobs @0 () -> (store :BlobStore);
}

interface BlobStore {
  missing @0 (blobs :List(Text)) -> (blobs :List(Text));   # which of these it lacks
  add @1 () -> (upload :Upload);
  read @2 (blob :Text, at :UInt64) -> (bytes :Data, last :Bool);
  keep @3 (name :Text, blobs :List(Text)) -> ();           # these stay as long as the name
  drop @4 (name :Text) -> ();                              # and all names below it
}

interface Upload {
  # Dropped before its end it leaves nothing.
  write @0 (bytes :Data) -> ();
  end @1 () -> (blob :Text);
}
