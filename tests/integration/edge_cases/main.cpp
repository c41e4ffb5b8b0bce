// Usage: edge_cases CASE. The exit status is 0 if the case passes.
#include <cerrno>
#include <csignal>
#include <cstdio>

#include "tests/integration/edge_cases/edge_cases.h"
#include "tests/integration/probe/check.h"

namespace {

using edge_cases::EdgeCaseActor, probe::check, probe::failure_of;
using troupe::ActorOptions, troupe::CallOptions, troupe::ErrorKind, troupe::spawn;

void signals() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  check(actor.call<&EdgeCaseActor::signal>().get() == SIGUSR1, "sigwait in an actor");
  check(edge_cases::signal_to_this_process() == SIGUSR1, "sigwait in the program");
  check(actor.call<&EdgeCaseActor::shell>("kill $$; echo deaf").get().empty(),
        "an actor's child takes signals");
}

void inherited_attributes() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  std::string asked = "pwd -P; umask; nice; ulimit -s; ulimit -c; kill -HUP $$; echo deaf";
  std::string theirs = actor.call<&EdgeCaseActor::shell>(asked).get();
  check(theirs == EdgeCaseActor().shell(asked), "an actor's child is like the program's: " + theirs);
  check(actor.call<&EdgeCaseActor::called_as>().get() == program_invocation_name, "argv[0]");
}

void odd_values() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  auto message_of = [&](int bytes) {
    return failure_of([&] { actor.call<&EdgeCaseActor::fail>(bytes).get(); }).message;
  };
  check(message_of(-1) == "an exception without a message", "what() is null");
  check(message_of(70 << 20).ends_with(" more bytes)"), "a text beyond any message");
#ifndef __SANITIZE_THREAD__  // ThreadSanitizer supports at most 65,535 stack frames.
  for (edge_cases::Nested deep : {edge_cases::Nested{100'000'000, 0}, edge_cases::Nested{0, 100'000'000}}) {
    auto error = failure_of([&] { actor.call<&EdgeCaseActor::depth>(deep).get(); });
    check(error.message.find("nested too deeply") != std::string::npos, error.message);
  }
#endif
  check(actor.call<&EdgeCaseActor::depth>(edge_cases::Nested{0, 1000}).get() == 1000,
        "the actor still answers calls");
}

void call_options() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions().max_restarts(-1));
  check(actor.with(CallOptions().retries(-1)).call<&EdgeCaseActor::survive>(2).get() == 3,
        "retries without limit");
  for (int seconds : {0, -1}) {
    auto late = actor.with(CallOptions().timeout(std::chrono::seconds(seconds)));
    check(failure_of([&] { late.call<&EdgeCaseActor::notes>().get(); }).kind == ErrorKind::deadline_exceeded,
          "no time left");
  }
  std::string death = failure_of([&] { actor.call<&EdgeCaseActor::survive>(3).get(); }).describe();
  check(death.find("status 7") == death.rfind("status 7"), "said once: " + death);
}

int same(int number) { return number; }

void late_arguments() {
  using namespace std::chrono_literals;
  auto is_late = [](auto future) {
    return failure_of([&] { future.get(); }).kind == ErrorKind::deadline_exceeded;
  };
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  auto pool = std::make_unique<troupe::ActorPool<EdgeCaseActor>>(ActorOptions(), 1);
  troupe::Promise<int> promise;
  auto later = promise.future().share();
  for (auto time : {0ms, 20ms}) {
    auto options = CallOptions().timeout(time);
    check(is_late(actor.with(options).call<&EdgeCaseActor::survive>(later)), "of a method");
    check(is_late(pool->with(options).call<&EdgeCaseActor::survive>(later)), "of a pool");
    check(is_late(actor.with(options).call<&EdgeCaseActor::make>(later)), "of an object");
    check(is_late(troupe::submit<&same>(troupe::FunctionOptions().timeout(time), later)), "of a function");
  }
  check(is_late(actor.with(CallOptions().timeout(0s).recompute(1)).call<&EdgeCaseActor::make>(1U)),
        "of one that is recomputed");
  auto in_time = actor.with(CallOptions().timeout(1h)).call<&EdgeCaseActor::survive>(later);
  auto orphan = pool->call<&EdgeCaseActor::survive>(later);
  pool.reset();
  promise.set_value(0);
  check(in_time.get() == 1, "the argument has come in time");
  check(failure_of([&] { orphan.get(); }).kind == ErrorKind::cancelled, "its pool has ended");
}

void last_items() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  auto items = actor.call<&EdgeCaseActor::count_and_die>();
  for (int i = 0; i < 3; ++i) check(items.next() == i, "what was yielded");
  check(failure_of([&] { items.next(); }).kind == ErrorKind::actor_died, "and then its death");
}

void late_answers() {
  for (auto isolation : {troupe::Isolation::process, troupe::Isolation::light}) {
    auto actor = spawn<EdgeCaseActor>(ActorOptions().isolation(isolation))
                     .with(CallOptions().timeout(std::chrono::milliseconds(2)));
    for (int round = 0; round < 500; ++round)
      check(failure_of([&] { actor.call<&EdgeCaseActor::until_cancelled>().get(); }).kind ==
                ErrorKind::deadline_exceeded,
            "what a method makes of its deadline is no answer");
  }
}

void objects_in_groups() {
  std::vector ranks{spawn<EdgeCaseActor>(ActorOptions()), spawn<EdgeCaseActor>(ActorOptions())};
  auto group = troupe::make_group(ranks);
  auto first = ranks[0].call<&EdgeCaseActor::add_up_object>(group);
  for (const std::string& why : {ranks[1].call<&EdgeCaseActor::add_up_object>(group).get(), first.get()})
    check(why.find("clone()") != std::string::npos, "an object takes no result: " + why);
}

// These cases leave files in the working directory.
troupe::Handle<EdgeCaseActor> polling(const std::string& file, troupe::Isolation isolation) {
  auto actor = spawn<EdgeCaseActor>(ActorOptions().isolation(isolation));
  actor.tell<&EdgeCaseActor::sign_off>(file, 0);
  actor.tell<&EdgeCaseActor::until_cancelled>();
  probe::eventually([&] { return std::filesystem::exists(file + ".runs"); }, "its method runs");
  return actor;
}

void ends_while_polling() {
  for (auto isolation : {troupe::Isolation::process, troupe::Isolation::light}) {
    std::string name = isolation == troupe::Isolation::light ? "light" : "own";
    polling(name + "_killed", isolation).kill().get();
    probe::eventually([&] { return std::filesystem::exists(name + "_killed"); }, "its destructor has run");
    polling(name, isolation);
  }
}

void ends_just_before() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions().light());
  actor.call<&EdgeCaseActor::sign_off>("light", 1000).get();
  auto ended = actor.ended();
  actor.kill().get();
  ended.get();
}

void temporaries() {
  std::map<int, std::string> table{{1, std::string(99, 'a')}, {2, std::string(99, 'b')}}, first, second;
  auto ref = troupe::put(table);
  for (const auto& entry : *ref.get()) first.insert(entry);
  for (const auto& entry : ref.get()) second.insert(entry);
  auto held = ref.get();
  check(first == table && second == table && *decltype(held)(held) == table && *held == table,
        "a decoded one");
  int sum = 0;
  for (int one : troupe::put(std::vector<int>{1, 2, 3}).get()) sum += one;
  check(sum == 6 && *troupe::put(std::string("text")).get() == "text", "one that is read in place");
}

void to_itself() {
  for (int round = 0; round < 20; ++round) {
    auto options =
        ActorOptions().isolation(round % 2 == 0 ? troupe::Isolation::light : troupe::Isolation::process);
    check(spawn<EdgeCaseActor>(options, "first").call<&EdgeCaseActor::notes>().get() == "first",
          "from the constructor");
    auto actor = spawn<EdgeCaseActor>(options);
    actor.call<&EdgeCaseActor::note_later>("first").get();
    check(actor.call<&EdgeCaseActor::notes>().get() == "first", "from a method");
  }
}

void neighbours() {
  constexpr int kCalls = 100'000;
  auto busy = spawn<EdgeCaseActor>(ActorOptions().light()),
       other = spawn<EdgeCaseActor>(ActorOptions().light());
  while (other.call<&EdgeCaseActor::thread>().get() != busy.call<&EdgeCaseActor::thread>().get())
    other = spawn<EdgeCaseActor>(ActorOptions().light());
  for (int i = 0; i < kCalls; ++i) busy.tell<&EdgeCaseActor::toil>();
  int before = other.call<&EdgeCaseActor::stop_toil>().get();
  std::printf("%d calls came before\n", before);
  check(before < kCalls * 3 / 4, "a neighbour does not wait for all of them");
}

void dropped() {
  auto actor = spawn<EdgeCaseActor>(ActorOptions());
  (void)actor.call<&EdgeCaseActor::fail>(3);
  failure_of([&] { actor.call<&EdgeCaseActor::fail>(4).get(); });
}

void too_large() {
  auto ref = spawn<EdgeCaseActor>(ActorOptions().node("large")).call<&EdgeCaseActor::make>(40U << 20).get();
  auto error = failure_of(
      [&] { spawn<EdgeCaseActor>(ActorOptions().node("small")).call<&EdgeCaseActor::size_of>(ref).get(); });
  check(error.cause && error.cause->kind == ErrorKind::object_store_full, error.describe());
}

void last_word() {
  spawn<EdgeCaseActor>(ActorOptions().name("heir").detached()).tell<&EdgeCaseActor::note>("farewell");
}

void lost_word() {
  auto whole_node = ActorOptions().cpus(2);
  spawn<EdgeCaseActor>(whole_node).ready().get();
  spawn<EdgeCaseActor>(whole_node.detached()).tell<&EdgeCaseActor::note>("farewell");
}

void last_message_arrived() {
  probe::eventually(
      [] { return troupe::find<EdgeCaseActor>("heir").call<&EdgeCaseActor::notes>().get() == "farewell"; },
      "the word");
}

}  // namespace

int main(int argc, char** argv) try {
  if (std::getenv("ODD_GOES_UP") != nullptr) check(::chdir("..") == 0, "another folder");
  troupe::Runtime runtime(argc, argv, troupe::classes<EdgeCaseActor>,
                          troupe::RuntimeOptions().own_cluster(false));
  std::map<std::string, void (*)()> cases{{"signals", signals},
                                          {"heritage", inherited_attributes},
                                          {"odd_values", odd_values},
                                          {"call_options", call_options},
                                          {"temporaries", temporaries},
                                          {"to_itself", to_itself},
                                          {"neighbours", neighbours},
                                          {"dropped", dropped},
                                          {"too_large", too_large},
                                          {"last_word", last_word},
                                          {"lost_word", lost_word},
                                          {"word_came", last_message_arrived},
                                          {"late_arguments", late_arguments},
                                          {"last_items", last_items},
                                          {"late_answers", late_answers},
                                          {"objects_in_groups", objects_in_groups},
                                          {"ends_while_polling", ends_while_polling},
                                          {"ends_just_before", ends_just_before}};
  cases.at(argv[1])();
} catch (const std::exception& failure) {
  std::puts(failure.what());
  return 1;
}
