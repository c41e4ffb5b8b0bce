// The cases of objects_test.py. They run on the nodes home, n1 and n2.
#include <troupe/troupe.h>

#include <numeric>
#include <thread>

#include "../workers/program.h"

namespace {

using namespace workers;
using Text = troupe::ObjectRef<std::string>;
using Slices = std::vector<troupe::ObjectSlice<int>>;
using troupe::submit;

constexpr std::size_t kMegabyte = 1'000'000;

troupe::FunctionOptions on(const std::string& node) { return troupe::FunctionOptions().node(node); }
troupe::FunctionOptions on_spot() { return troupe::FunctionOptions().resource("spot", 1); }

Text make(std::size_t size, char letter) { return troupe::put(std::string(size, letter)); }
Text advance(const Text& before) { return make(before.size(), static_cast<char>(before.get()->front() + 1)); }
std::string node_of_reader(const Text& text) {
  return text.get()->empty() ? "" : troupe::context().node_name();
}
std::string doubled(const std::string& text) { return text + text; }
std::vector<Text> by_process() { return {make(1, 'a'), make(static_cast<std::size_t>(::getpid()), 'b')}; }

std::vector<std::pair<int, Text>> by_node() {
  int first = troupe::context().node_name() == "n3" ? 2 : 1;
  return {{first, make(1, 'a')}, {3 - first, make(1, 'b')}};
}

std::vector<Text> swapped_by_node() {
  bool is_swapped = troupe::context().node_name() == "n3";
  return {make(100, is_swapped ? 'b' : 'a'), make(100, is_swapped ? 'a' : 'b')};
}

// The slices have consecutive numbers, starting at 0.
Slices count_in_slices(const std::vector<std::size_t>& sizes) {
  std::vector<std::vector<int>> parts;
  int next = 0;
  for (std::size_t size : sizes) std::ranges::generate(parts.emplace_back(size), [&] { return next++; });
  return troupe::put_slices(parts);
}

Slices divided_by_node() {
  std::size_t first = troupe::context().node_name() == "n3" ? 1000 : 10;
  return count_in_slices({5, first, 2000 - first});
}

// Only one element depends on the node, so samples of the object would miss it.
Slices shuffled_by_node() {
  std::vector<std::vector<int>> parts(2, std::vector<int>(10'000));
  parts[troupe::context().node_name() == "n3" ? 0 : 1][1234] = 1;
  return troupe::put_slices(parts);
}

std::pair<std::string, Text> labeled_by_node(bool has_same_text) {
  const std::string& node = troupe::context().node_name();
  return {node, make(100, has_same_text ? 'a' : node.back())};
}

bool counts_from_zero(const Slices& slices, std::size_t count) {
  std::vector<int> expected(count);
  std::iota(expected.begin(), expected.end(), 0);
  return troupe::read_slices(slices) == expected;
}

std::string node_of_slice_reader(const Slices&, const Text& text) { return node_of_reader(text); }

char read_through_thread(const Text& own, const std::vector<std::size_t>& size) {
  auto pinned = own.get();
  char letter = 0;
  std::thread([&] {
    letter = submit<&advance>(on("n1"), make(size.front(), 'a')).get().get()->back();
  }).join();
  return letter;
}

void read_until_released(const Text& text) {
  auto pinned = text.get();
  await_mark("released");
}

class Holder {
 public:
  Holder() = default;
  explicit Holder(const std::vector<Text>& texts) : text_(texts.back()) {}
  void keep(const Text& text) { (text_ = text).get(); }
  char letter() const { return text_.get()->back(); }
  Text create(std::size_t size) const { return make(size, 'k'); }
  int produced() const { return produced_; }
  troupe::Generator<Text> blocks(int count) {
    for (produced_ = 1; produced_ <= count; ++produced_) {
      Text block = make(4 * kMegabyte, 'b');
      co_yield block;
    }
  }

 private:
  Text text_;
  int produced_ = 0;
};

}  // namespace

template <>
inline constexpr auto troupe::actor<Holder> =
    troupe::describe<Holder>("Holder")
        .constructor<>()
        .constructor<std::vector<Text>>()
        .methods<&Holder::keep, &Holder::letter, &Holder::create, &Holder::produced, &Holder::blocks>();

namespace {

troupe::Handle<Holder> holder_on(const std::string& node) {
  auto options = troupe::ActorOptions().node(node).on_failure([](const troupe::ActorFailure&) {});
  return troupe::spawn<Holder>(options);
}

// The test removes nodes between these marks.
void lose_nodes() {
  mark("ready");
  await_mark("lost");
}

void locality() {
  std::vector<std::string> nodes{"n1", "n2", "home", "n2", "n1", "n1"};
  for (const std::string& node : nodes) {
    Text text = holder_on(node).call<&Holder::create>(20 * kMegabyte).get();
    check(submit<&node_of_reader>(text).get() == node, "a task runs beside its argument on " + node);
  }
}

void large_values() {
  std::string text(70 * kMegabyte, 'x');
  text.back() = 'y';
  for (const char* node : {"home", "n1"})
    check(submit<&doubled>(on(node), text).get() == text + text, "an argument and a result exceed a message");
}

void fragmented() {
  std::vector<troupe::Object<std::string>> pinned;
  for (char letter = 'a'; letter <= 'z'; ++letter) pinned.push_back(make(kMegabyte, letter).get());
  Text late = make(3 * kMegabyte, '!');
  check(submit<&advance>(on("n1"), late).get().get()->back() == '"', "objects move from and to a full store");
  for (std::size_t i = 0; i < pinned.size(); ++i)
    check(*pinned[i] == std::string(kMegabyte, static_cast<char>('a' + i)), "pinned objects stay intact");
}

void constructor_argument() {
  auto options = troupe::ActorOptions().node("n1").max_restarts(1);
  auto holder = troupe::spawn<Holder>(options, std::vector{make(1, 'a'), make(kMegabyte, 'c')});
  check(holder.call<&Holder::letter>().get() == 'c', "the constructor gets a reference");
  holder.restart().get();
  check(holder.with(troupe::CallOptions().retries(3)).call<&Holder::letter>().get() == 'c',
        "so does a restart");
  holder.kill().get();
  auto refusal = failure_of(
      [] { troupe::spawn<Holder>(troupe::ActorOptions().name("d").detached(), std::vector{make(1, 'a')}); });
  check(refusal.kind == troupe::ErrorKind::invalid_argument, refusal.describe());
  lose_nodes();
}

void stream_window() {
  constexpr int kBlocks = 20;
  auto holder = holder_on("n1");
  int taken = 0;
  for (auto stream = holder.call<&Holder::blocks>(kBlocks); auto block = stream.next();) {
    check(block->get()->size() == 4 * kMegabyte, "an item arrives");
    int ahead = holder.call<&Holder::produced>().get() - ++taken;
    check(ahead <= 6, "the generator is " + std::to_string(ahead) + " items ahead");
  }
  check(taken == kBlocks, "all items arrive");
}

std::string node_in_bundle(const troupe::PlacementGroup& group, int bundle, int depth) {
  if (depth == 0) return troupe::context().node_name();
  return submit<&node_in_bundle>(troupe::FunctionOptions().bundle(group, bundle), group, bundle, depth - 1)
      .get();
}

void bundles() {
  troupe::PlacementGroup group(3, troupe::Bundle().cpus(2), troupe::PlacementGroupOptions().strict_spread());
  std::vector<std::string> nodes = group.placed().get();
  for (int bundle = 0; bundle < 3; ++bundle)
    check(node_in_bundle(group, bundle, 4) == nodes[bundle], "tasks use a group that has all CPUs");
}

void admission() {
  std::vector<troupe::Future<void>> readers;
  for (char letter : {'a', 'b'})
    readers.push_back(submit<&read_until_released>(on("n1"), make(3 * kMegabyte, letter)));
  troupe::when_all(std::move(readers)).get();
}

// Without the release of its admission, the inner task would start only after a stall of 30 s.
void indirect_nesting() {
  auto options = on("n1").retries(0).timeout(std::chrono::seconds(25));
  check(submit<&read_through_thread>(options, make(3 * kMegabyte, 'x'), std::vector{3 * kMegabyte}).get() ==
            'b',
        "a task that waits lets others be admitted");
}

void replaced_node() {
  Text text = submit<&make>(on_spot(), kMegabyte, 'a').get();
  lose_nodes();
  check(submit<&advance>(on_spot(), text).get().get()->back() == 'b',
        "tasks wait for the replacement of their only node");
}

void copy_elsewhere() {
  auto maker = holder_on("n1");
  auto reader = holder_on("n2");
  Text copied = maker.call<&Holder::create>(kMegabyte).get();
  Text alone = maker.call<&Holder::create>(kMegabyte).get();
  reader.call<&Holder::keep>(copied).get();
  lose_nodes();
  check(copied.get()->back() == 'k', "a copy on a third node replaces the original");
  check(failure_of([&] { alone.get(); }).kind == troupe::ErrorKind::object_lost,
        "an object without a copy is lost");
}

void drained() {
  Text text = holder_on("n1").call<&Holder::create>(kMegabyte).get();
  lose_nodes();
  check(text.get()->back() == 'k', "a drain moves an object");
  auto holder = troupe::spawn<Holder>(troupe::ActorOptions().node("n2"), std::vector{text});
  check(holder.call<&Holder::letter>().get() == 'k', "a constructor on a third node finds it");
}

// The nodes have neither the memory nor the disk space for the earlier states.
void long_chain() {
  constexpr int kSteps = 300;
  Text state = submit<&make>(on_spot(), kMegabyte, char{0}).get();
  for (int i = 0; i < kSteps; ++i) state = submit<&advance>(on_spot(), state).get();
  std::vector<Text> irregular = submit<&by_process>(on_spot()).get();
  auto reordered = submit<&by_node>(on_spot()).get();
  std::vector<Text> swapped = submit<&swapped_by_node>(on_spot()).get();
  Text argument = submit<&make>(on_spot(), std::size_t{1}, 'c').get();
  auto restorable = submit<&labeled_by_node>(on_spot(), true).get();
  auto mixed = submit<&labeled_by_node>(on_spot(), false).get();
  lose_nodes();
  check(restorable.second.get()->back() == 'a', "an equal object fits the rest of the first run");
  check(failure_of([&] { mixed.second.get(); }).kind == troupe::ErrorKind::object_lost,
        "two runs are not mixed");
  check(state.get()->back() == static_cast<char>(kSteps), "the whole chain is recomputed");
  std::string why = failure_of([&] { irregular[0].get(); }).message;
  check(why.find("bytes instead of") != std::string::npos, why);
  why = failure_of([&] { reordered[0].second.get(); }).message;
  check(why.find("in another order") != std::string::npos, why);
  why = failure_of([&] { swapped[0].get(); }).message;
  check(why.find("in another order") != std::string::npos, why);
  auto holder = troupe::spawn<Holder>(troupe::ActorOptions(), std::vector{argument});
  check(holder.call<&Holder::letter>().get() == 'c', "a constructor gets a recomputed argument");
}

void slices() {
  std::vector<std::size_t> sizes(1000, 1);  // Both their number and the largest exceed one request.
  sizes.insert(sizes.end(), {0, kMegabyte, 0});
  std::size_t count = 1000 + kMegabyte;
  Slices spilled = submit<&count_in_slices>(on("n1"), sizes).get();
  std::vector<Slices> later(3);
  for (Slices& each : later) each = submit<&count_in_slices>(on("n1"), sizes).get();
  spilled.emplace_back();
  for (const Slices& each : {spilled, later.back()}) {
    for (const char* node : {"home", "n1", "n2"})
      check(submit<&counts_from_zero>(on(node), each, count).get(),
            std::string("slices are read on ") + node);
  }
  check(spilled[7].get() == std::vector{7} && spilled[1000].get().empty(), "one slice is read");
  check(counts_from_zero(count_in_slices({}), 0), "there may be no slices");
  mark("ready");
  await_mark("inspected");
  Text text = holder_on("n2").call<&Holder::create>(2 * kMegabyte).get();
  check(submit<&node_of_slice_reader>(Slices{spilled[0]}, text).get() == "n2",
        "only a slice's own size attracts a task");
}

void lost_slices() {
  Slices regular = submit<&count_in_slices>(on_spot(), std::vector<std::size_t>{5, 0, 7}).get();
  Slices irregular = submit<&divided_by_node>(on_spot()).get();
  irregular.push_back(submit<&shuffled_by_node>(on_spot()).get().front());
  lose_nodes();
  check(counts_from_zero(regular, 12), "slices are recomputed");
  for (const auto& slice : irregular) {
    std::string why = failure_of([&] { slice.get(); }).message;
    check(why.find("not deterministic") != std::string::npos, why);
  }
}

}  // namespace

int main(int argc, char** argv) {
  return run_case(argc, argv, troupe::classes<Holder>,
                  {{"locality", locality},
                   {"large_values", large_values},
                   {"fragmented", fragmented},
                   {"constructor_argument", constructor_argument},
                   {"stream_window", stream_window},
                   {"bundles", bundles},
                   {"admission", admission},
                   {"indirect_nesting", indirect_nesting},
                   {"replaced_node", replaced_node},
                   {"copy_elsewhere", copy_elsewhere},
                   {"drained", drained},
                   {"slices", slices},
                   {"lost_slices", lost_slices},
                   {"long_chain", long_chain}});
}
