// The stores of several nodes, whose processes pass references around. Messages to and between stores are
// delayed, and are ordered only within each channel. No process dies, so no referenced object may be lost,
// and no object may remain after all references are dropped.
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <map>
#include <random>
#include <set>

#include "runtime/objects/store_core.h"

namespace troupe {
namespace {

struct NodeTable final : SlotTable {
  void blank(std::uint32_t, std::uint64_t, std::uint64_t) override {}
  void publish(std::uint32_t, const ObjectId&, std::uint64_t) override {}
  bool seize(std::uint32_t) override { return true; }
  void give_back(std::uint32_t) override {}
  void clear(std::uint32_t) override {}
  void pin(std::uint32_t, std::uint32_t) override {}
  bool pinned(std::uint32_t) const override { return false; }
  bool sealed(std::uint32_t) const override { return false; }
  bool is_pinned_by(std::uint32_t, std::uint32_t) const override { return false; }
  bool allocate_overflow(std::uint64_t, std::uint64_t) override { return false; }
  void free_overflow(std::uint64_t, std::uint64_t) override {}
};

class Nodes {
 public:
  static constexpr int kNodes = 3, kProcesses = 2;  // processes per node
  static constexpr std::uint64_t kSize = 4096;

  explicit Nodes(unsigned seed) : random_(seed) {
    for (std::uint64_t n = 1; n <= kNodes; ++n) {
      Node& node = nodes_[{n}];
      node.core.named({n}, 5);
      for (std::uint32_t page = 1; page <= kProcesses; ++page)
        processes_.push_back({{n}, node.core.attach(page, 1), {}, {}});
    }
  }

  void step() {
    Process& process = processes_[pick(processes_.size())];
    switch (pick(8)) {
      case 0:
        if (made_ < 300) put(process);
        break;
      case 1:
      case 2:
        if (!process.refs.empty()) send(process, any(process));
        break;
      case 3:
        if (!flights_.empty()) receive();
        break;
      case 4:
        if (!process.refs.empty()) drop(process, any(process));
        break;
      case 5:
        if (!process.refs.empty()) read(process, any(process));
        break;
      default:
        deliver();
    }
  }

  void end() {
    while (!flights_.empty()) receive();
    for (Process& process : processes_) {
      while (!process.refs.empty()) drop(process, any(process));
    }
    for (int i = 0; i < 1'000'000 && deliver(); ++i) {
    }
    for (auto& [id, node] : nodes_) {
      EXPECT_EQ(node.core.check(), "");
      EXPECT_EQ(node.core.objects(), 0u) << "on node " << to_string(id);
    }
  }

 private:
  using Words = std::deque<std::function<void()>>;
  struct Node {
    NodeTable table;
    StoreCore core{{4 << 20, 0, 1000}, table};
    std::set<ObjectId> pulls;
  };
  struct Process {
    NodeId node;
    StoreCore::Process number;
    std::map<ObjectId, int> refs;
    Words words;  // Pending messages to its store.
  };
  struct Flight {
    ObjectId id;
    Transit transit;
  };

  std::size_t pick(std::size_t n) { return random_() % n; }
  StoreCore& core(NodeId node) { return nodes_.at(node).core; }
  ObjectId any(Process& process) {
    return std::next(process.refs.begin(), static_cast<std::ptrdiff_t>(pick(process.refs.size())))->first;
  }

  template <class F>
  void decide(NodeId node, F f) {
    StoreCore::Actions out;
    f(core(node), out);
    for (auto& action : out) perform(node, action);
  }

  void put(Process& process) {
    auto blanks = core(process.node).lease(process.number, kSize, 1);
    ASSERT_EQ(blanks.size(), 1u);
    ObjectId id{5, process.node, object_number(process.number, ++made_)};
    process.refs[id] = 1;
    process.words.push_back([this, &process, id, slot = blanks[0].slot] {
      decide(process.node, [&](StoreCore& core, StoreCore::Actions& out) {
        core.created(process.number, id, slot, kSize, false, 0, out);
      });
    });
  }
  void send(Process& process, ObjectId id) {
    Transit transit{process.node, process.number, 1, ++sent_};
    flights_.push_back({id, transit});
    process.words.push_back([this, &process, id, transit] {
      decide(process.node, [&](StoreCore& core, StoreCore::Actions& out) {
        core.sent(process.number, id, transit, 0, out);
      });
    });
  }
  void receive() {
    Process& process = processes_[pick(processes_.size())];
    auto at = flights_.begin() + static_cast<std::ptrdiff_t>(pick(flights_.size()));
    Flight flight = *at;
    flights_.erase(at);
    ++process.refs[flight.id];
    process.words.push_back([this, &process, flight] {
      decide(process.node, [&](StoreCore& core, StoreCore::Actions& out) {
        core.claim(process.number, flight.id, flight.transit, 0, out);
      });
    });
  }
  void drop(Process& process, ObjectId id) {
    if (--process.refs.at(id) == 0) process.refs.erase(id);
    process.words.push_back([this, &process, id] {
      decide(process.node,
             [&](StoreCore& core, StoreCore::Actions& out) { core.drop(process.number, id, 0, out); });
    });
  }
  void read(Process& process, ObjectId id) {
    process.words.push_back([this, &process, id] {
      decide(process.node, [&](StoreCore& core, StoreCore::Actions& out) {
        core.get(process.number, ++tickets_, id, 1, 0, out);
      });
    });
  }

  // Delivers one pending message from any channel. Returns false if there is none.
  bool deliver() {
    std::vector<Words*> ways;
    for (Process& process : processes_) {
      if (!process.words.empty()) ways.push_back(&process.words);
    }
    for (auto& [way, words] : between_) {
      if (!words.empty()) ways.push_back(&words);
    }
    if (ways.empty()) return false;
    Words& way = *ways[pick(ways.size())];
    auto word = std::move(way.front());
    way.pop_front();
    word();
    return true;
  }
  Words& way(NodeId from, NodeId to) { return between_[{from, to}]; }

  // As in OtherStoreServant, a request for an object that may still arrive waits, and others overtake it.
  void borrow(NodeId from, ObjectId id, Transit transit) {
    if (core(id.node).may_come(id))
      return way(from, id.node).push_back([this, from, id, transit] { borrow(from, id, transit); });
    bool known = false;
    decide(id.node,
           [&](StoreCore& core, StoreCore::Actions& out) { known = core.lend(from, id, transit, 0, out); });
    way(id.node, from).push_back([this, from, id, known] {
      decide(from, [&](StoreCore& core, StoreCore::Actions& out) { core.borrowed(id, known, 0, out); });
    });
  }
  void pull(NodeId to, ObjectId id) {
    if (nodes_.at(to).pulls.count(id) == 0) return;
    if (core(id.node).may_come(id)) return way(to, id.node).push_back([this, to, id] { pull(to, id); });
    EXPECT_TRUE(core(id.node).size_of(id)) << "its home does not know " << to_string(id);
    nodes_.at(to).pulls.erase(id);
    decide(to, [&](StoreCore& core, StoreCore::Actions& out) {
      core.reserve(id, kSize, 1, 0, out);
      core.sealed(id, 0, out);
    });
  }

  void perform(NodeId here, StoreCore::Action& action) {
    if (auto* lost = std::get_if<StoreCore::Lost>(&action)) {
      ADD_FAILURE() << "lost on node " << to_string(here) << ": " << lost->why.message;
    } else if (auto* failed = std::get_if<StoreCore::Failed>(&action)) {
      // A process that has dropped its reference meanwhile no longer reads the object.
      for (const Process& process : processes_) {
        if (process.node == here && process.number == failed->process) {
          EXPECT_TRUE(!process.words.empty() || process.refs.empty()) << failed->why.message;
        }
      }
    } else if (auto* borrowing = std::get_if<StoreCore::Borrow>(&action)) {
      way(here, borrowing->id.node).push_back([this, here, id = borrowing->id, transit = borrowing->transit] {
        borrow(here, id, transit);
      });
    } else if (auto* returned = std::get_if<StoreCore::Return>(&action)) {
      way(here, returned->id.node).push_back([this, here, id = returned->id] {
        decide(id.node, [&](StoreCore& core, StoreCore::Actions& out) { core.take_back(here, id, 0, out); });
      });
    } else if (auto* claimed = std::get_if<StoreCore::Claimed>(&action)) {
      way(here, claimed->transit.node).push_back([this, transit = claimed->transit] {
        decide(transit.node,
               [&](StoreCore& core, StoreCore::Actions& out) { core.claimed(transit, 0, out); });
      });
    } else if (auto* wanted = std::get_if<StoreCore::Pull>(&action)) {
      nodes_.at(here).pulls.insert(wanted->id);
      way(here, wanted->id.node).push_back([this, here, id = wanted->id] { pull(here, id); });
    } else if (auto* stopped = std::get_if<StoreCore::StopPull>(&action)) {
      way(here, here).push_back([this, here, id = stopped->id] {
        if (nodes_.at(here).pulls.erase(id) == 0) return;
        decide(here, [&](StoreCore& core, StoreCore::Actions& out) {
          core.aborted(id, Error(ErrorKind::cancelled, "nobody waits"), 0, out);
        });
      });
    }
  }

  std::mt19937 random_;
  std::map<NodeId, Node> nodes_;
  std::deque<Process> processes_;
  std::map<std::pair<NodeId, NodeId>, Words> between_;
  std::vector<Flight> flights_;
  std::uint64_t made_ = 0, sent_ = 0, tickets_ = 0;
};

TEST(StoreNodes, AReferencedObjectIsNeverLost) {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Nodes nodes(seed);
    for (int i = 0; i < 2000; ++i) {
      nodes.step();
      if (testing::Test::HasFailure()) return;
    }
    nodes.end();
    if (testing::Test::HasFailure()) return;
  }
}

}  // namespace
}  // namespace troupe
