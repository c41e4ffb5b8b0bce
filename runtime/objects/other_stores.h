// The way to the stores of other nodes: what this node borrows from the homes of objects, gives back, and
// tells of references that have arrived. Each home gets its words in order (StoreWords); a connection that
// broke is made again and told what may have been lost with it, until the head says that the node is lost.
//
// Owner: ObjectState. Thread: the control thread. Also serves those that borrow from here: a node whose
// connection has ended is asked about at the head, and its borrows end when it is lost.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/control/rpc.h"
#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_puller.h"
#include "runtime/objects/store_core.h"
#include "runtime/objects/store_words.h"

namespace troupe {

class ObjectState;

class OtherStores {
 public:
  static constexpr auto kRetry = 300 * kj::MILLISECONDS;

  OtherStores(ControlLoop& loop, ObjectState& state) : loop_(loop), state_(state) {}
  ~OtherStores() noexcept(false);

  void borrow(NodeId home, const ObjectId& id, const Transit& transit);
  void give_back(NodeId home, const ObjectId& id);
  void claimed(const Transit& transit);

  // The home over the connection there is; without one it is made, for the next time.
  kj::Maybe<wire::OtherStore::Client> reach(NodeId home);
  // Waits for the connection; rejected when this attempt to make it fails.
  kj::Promise<wire::OtherStore::Client> when_reached(NodeId home);

  // Of nodes that call us.
  void came(NodeId node);
  void went(NodeId node);  // its connection ended
  void gone(NodeId node);  // for good
  void forget();           // this node is another one now

 private:
  using Word = StoreWords::Word;
  struct Way {
    kj::Own<RpcConnection> connection;
    kj::Maybe<wire::OtherStore::Client> peer;
    bool connecting = false, posted = false;
    std::vector<kj::Own<kj::PromiseFulfiller<wire::OtherStore::Client>>> wanted;
    StoreWords words;
    std::uint64_t number = 0;  // of the connection
  };
  void say(NodeId to, const Word& word);
  void flush(NodeId to);
  void connect(NodeId to);
  void connected(NodeId to, kj::Own<RpcConnection> connection);
  void broke(NodeId to);
  void again(NodeId to);
  void send(NodeId to, wire::OtherStore::Client& peer, StoreWords::Batch batch);
  void ask_about(NodeId node);

  ControlLoop& loop_;
  ObjectState& state_;
  std::map<NodeId, Way> ways_;
  std::map<NodeId, int> callers_;  // connections of each
  std::uint64_t number_ = 0;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
};

}  // namespace troupe
