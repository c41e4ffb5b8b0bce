// A graph of functions survives the loss of the node that holds its intermediate results.
#include <signal.h>

#include <algorithm>

#include "cases.h"

namespace behavior {

using namespace std::chrono_literals;
using Block = troupe::ObjectRef<std::vector<int>>;
using troupe::submit;

Block make_block(int value) { return troupe::put(std::vector<int>(100'000, value)); }
Block add_blocks(const Block& one, const Block& other) {
  auto first = one.get();
  auto second = other.get();
  return make_block((&*first)->front() + second->front());
}
int sum_of(const std::vector<Block>& blocks) {
  int sum = 0;
  for (const Block& block : blocks) sum += block.get()->back();
  return sum;
}

class Summer {
 public:
  void add(const Block& block) { sum_ += sum_of({block}); }
  Block make(int value) const { return make_block(value); }
  int sum() const { return sum_; }

 private:
  int sum_ = 0;
};

}  // namespace behavior

template <>
inline constexpr auto troupe::actor<behavior::Summer> =
    troupe::describe<behavior::Summer>("behavior.Summer")
        .methods<&behavior::Summer::add, &behavior::Summer::sum, &behavior::Summer::make>();

namespace behavior {
namespace {

const troupe::LibraryClasses<Summer> kClasses;

void lost_arguments() {
  // The blocker forces all functions onto the second node.
  auto blocker = troupe::spawn<Log>(troupe::ActorOptions().node("n1").cpus(2));
  blocker.ready().get();
  Block one = submit<&make_block>(1).get();
  Block sum = submit<&add_blocks>(one, submit<&make_block>(2)).get();
  Block ten = submit<&make_block>(10).get();
  Block hundred = submit<&make_block>(100).get();
  Block thousand = submit<&make_block>(1000).get();
  auto summer = troupe::spawn<Summer>(troupe::ActorOptions().cpus(0.5).max_restarts(1));
  Block own = summer.with(troupe::CallOptions().recompute(1)).call<&Summer::make>(5).get();
  Block final_result = submit<&make_block>(troupe::FunctionOptions().retries(0), 0).get();
  for (const auto& node : troupe::nodes()) {
    if (node.name == "n2") ::kill(node.pid, SIGKILL);
  }
  eventually(
      [] {
        auto nodes = troupe::nodes();
        return std::none_of(nodes.begin(), nodes.end(),
                            [](const auto& node) { return node.name == "n2" && node.alive; });
      },
      "the node is lost");
  blocker.kill().get();
  check(submit<&sum_of>(std::vector{sum, ten}).get() == 13, "lost arguments and their inputs are recomputed");
  check(failure_of([&] { (void)final_result.get(); }).kind == troupe::ErrorKind::object_lost,
        "the objects were lost");
  summer.with(troupe::CallOptions().retries(3)).call<&Summer::sum>().get();
  summer.tell<&Summer::add>(hundred);
  summer.tell<&Summer::add>(own);
  troupe::Promise<Block> later;
  auto added = summer.call<&Summer::add>(later.future());
  auto total = summer.call<&Summer::sum>();
  later.set_value(thousand);
  check(total.get(30s) == 1105, "an actor gets recomputed arguments, in order");
}

}  // namespace

Cases lineage_cases() { return {{"lost_arguments", lost_arguments}}; }

}  // namespace behavior
