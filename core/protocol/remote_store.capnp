@0xb7d90ecdda5ee007;
# A node's object store, as a driver on another machine uses it. The driver connects to the node's port for other nodes,
# and copies the bytes that a local process would share.

using Cxx = import "/capnp/c++.capnp";
using Objects = import "objects.capnp";
$Cxx.namespace("troupe::wire");

interface RemoteStoreDoor {
  # The bootstrap capability of that port also has this interface.
  enter @0 () -> (store :RemoteStore, memory :UInt64, disk :UInt64);
  # Once for each connection, whose end releases the driver's references. The numbers are the store's limits in bytes.
}

interface RemoteStore extends(Objects.ObjectStore) {
  # Of the inherited methods, it lacks `lease`, `get` and `prepareTask`.
  write @0 (slot :UInt32, offset :UInt64, bytes :Data) -> ();
  # Fills a part of a blank of `create`, before the driver reports the object as created.
  open @1 (id :Objects.ObjectId, timeoutMs :UInt64) -> (reader :ObjectReader, size :UInt64);
  # Waits until the object is in the node's memory, where it stays until the reader is dropped.
}

interface ObjectReader {
  read @0 (offset :UInt64, size :UInt32) -> (bytes :Data);
}
