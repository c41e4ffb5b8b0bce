#include "threads_and_destructors.h"

#include <signal.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <iterator>
#include <thread>

#include "check.h"

namespace probe {

using namespace std::chrono_literals;
using troupe::ActorOptions;
using troupe::CallOptions;
using troupe::Handle;

int Thinker::wait(int ms) {
  std::this_thread::sleep_for(std::chrono::milliseconds(ms));
  return ms;
}

int Thinker::ask_in_a_thread(const Handle<Thinker>& other) {
  return std::async(std::launch::async, [=] { return other.call<&Thinker::look_up>(3).get(); }).get();
}

std::string Thinker::use_all_in_a_thread(const Handle<Thinker>& other) {
  auto work = [=]() -> std::string {
    auto ref = troupe::put(std::string("kept"));
    if (*ref.get() != "kept") return "put";
    if (troupe::nodes().empty()) return "nodes";
    if (troupe::find<Thinker>("known").call<&Thinker::look_up>(1).get() != 7) return "find";
    auto child = troupe::spawn<Thinker>(ActorOptions());
    if (child.call<&Thinker::look_up>(2).get() != 14) return "spawn";
    troupe::Promise<int> promise;
    auto kept = promise.future();
    promise.set_value(5);
    if (kept.get() != 5) return "Promise";
    auto late = other.with(CallOptions().timeout(100ms)).call<&Thinker::wait>(5'000);
    if (failure_of([&] { late.get(); }).kind != troupe::ErrorKind::deadline_exceeded) return "a deadline";
    return "";
  };
  return std::async(std::launch::async, work).get();
}

int Diary::write(const std::string& line) {
  pages_ << line << '\n';
  return ++lines_;
}

int Diary::sleep_ms(int ms) {
  std::this_thread::sleep_for(std::chrono::milliseconds(ms));
  return ms;
}

namespace {

void threads_of(const ActorOptions& options) {
  auto known = troupe::spawn<Thinker>(ActorOptions().name("known"));
  auto other = troupe::spawn<Thinker>(ActorOptions());
  auto thinker = troupe::spawn<Thinker>(options);
  check(thinker.call<&Thinker::ask_in_a_thread>(other).get() == 21, "a call from a thread of a method");
  std::string wrong = thinker.call<&Thinker::use_all_in_a_thread>(other).get();
  check(wrong.empty(), "in a thread of a method: " + wrong);
}

troupe::Task<int> wait_in_a_coroutine(Handle<Thinker> thinker, std::atomic<bool>* was_cancelled) {
  auto answer = thinker.call<&Thinker::wait>(600'000);
  try {
    co_await answer;
  } catch (const troupe::Cancelled&) {
    *was_cancelled = true;
  }
  co_return 0;
}

struct CancellationFlags {
  std::atomic<bool> is_running = false;
  std::atomic<bool> was_requested = false;
  std::atomic<bool> has_cleaned_up = false;
};

// Is cancelled while it runs, and then awaits a call that does not return.
troupe::Task<int> run_until_cancelled(Handle<Thinker> idle, Handle<Thinker> stuck, bool awaits_first,
                                      std::shared_ptr<CancellationFlags> flags) {
  if (awaits_first) co_await idle.call<&Thinker::wait>(1);
  flags->is_running = true;
  while (!flags->was_requested) std::this_thread::yield();
  std::this_thread::sleep_for(20ms);  // After such a long turn, the next call processes the cancellation.
  try {
    co_await stuck.call<&Thinker::wait>(600'000);
  } catch (const troupe::Cancelled&) {  // NOLINT(bugprone-empty-catch): the cleanup follows.
  }
  // A cancellation interrupts only one wait.
  co_await idle.call<&Thinker::wait>(1);
  co_await idle.call<&Thinker::wait>(1);
  flags->has_cleaned_up = true;
  co_return 0;
}

void cancel_running_coroutine() {
  auto idle = troupe::spawn<Thinker>(ActorOptions());
  auto stuck = troupe::spawn<Thinker>(ActorOptions().light());
  for (bool awaits_first : {false, true}) {
    auto flags = std::make_shared<CancellationFlags>();
    auto started = troupe::start(run_until_cancelled(idle, stuck, awaits_first, flags));
    eventually([&] { return flags->is_running.load(); }, "the coroutine runs");
    started.cancel();
    flags->was_requested = true;
    eventually([&] { return flags->has_cleaned_up.load(); }, "the coroutine is cancelled and cleans up");
  }
}

void limits() {
  auto thinker = troupe::spawn<Thinker>(ActorOptions().light());
  for (auto left : {-10ms, 0ms}) {
    auto late = thinker.with(CallOptions().timeout(left)).call<&Thinker::wait>(600'000);
    check(failure_of([&] { late.get(); }).kind == troupe::ErrorKind::deadline_exceeded,
          "a limit that has passed");
  }
  std::atomic<bool> was_cancelled = false;
  auto started = troupe::start(wait_in_a_coroutine(thinker, &was_cancelled));
  started.cancel();
  check(failure_of([&] { started.get(); }).kind == troupe::ErrorKind::cancelled,
        "a coroutine that is cancelled");
  eventually([&] { return was_cancelled.load(); }, "the coroutine hears that it is cancelled");
}

std::string directory() {
  const char* path = std::getenv("PROBE_FOLDER");
  return path != nullptr ? path : std::filesystem::temp_directory_path().string();
}

int lines_of(const std::string& path) {
  std::ifstream file(path);
  return static_cast<int>(std::count(std::istreambuf_iterator<char>(file), {}, '\n'));
}

std::vector<Handle<Diary>> write_diaries() {
  std::vector<Handle<Diary>> diaries;
  for (const char* name : {"own", "light"}) {
    auto options = name == std::string("own") ? ActorOptions() : ActorOptions().light();
    diaries.push_back(troupe::spawn<Diary>(options, directory() + "/" + name));
    for (int i = 0; i < 100; ++i) diaries.back().call<&Diary::write>("a line").get();
  }
  return diaries;
}

// The test checks the files after the program has exited.
void diaries_at_the_end() { write_diaries(); }

// The same, but the program exits without returning from main while an actor is busy.
void diaries_and_then(void (*end)()) {
  static auto diaries = write_diaries();
  (void)diaries.front().call<&Diary::sleep_ms>(300);
  end();
}

void diaries_after_a_kill() {
  for (auto& diary : write_diaries()) diary.kill().get();
  for (const char* name : {"own", "light"}) {
    auto limit = std::chrono::steady_clock::now() + 30s;
    while (lines_of(directory() + "/" + name) < 100 && std::chrono::steady_clock::now() < limit)
      std::this_thread::sleep_for(1ms);
    check(lines_of(directory() + "/" + name) == 100,
          std::string("the file of the actor that was killed: ") + name);
  }
}

// A long-running method does not prevent the program from exiting.
void ends_though_busy() {
  static auto diary = troupe::spawn<Diary>(ActorOptions(), directory() + "/busy");
  diary.call<&Diary::write>("a line").get();
  (void)diary.call<&Diary::sleep_ms>(600'000);
}

}  // namespace

std::map<std::string, std::function<void()>> thread_and_destructor_cases() {
  return {{"threads", [] { threads_of(ActorOptions()); }},
          {"limits", limits},
          {"cancel_running_coroutine", cancel_running_coroutine},
          {"threads_light", [] { threads_of(ActorOptions().light()); }},
          {"diaries_at_the_end", diaries_at_the_end},
          {"diaries_and_exit", [] { diaries_and_then([] { std::exit(0); }); }},
          {"diaries_and_a_signal", [] { diaries_and_then([] { ::raise(SIGINT); }); }},
          {"diaries_after_a_kill", diaries_after_a_kill},
          {"ends_though_busy", ends_though_busy}};
}

}  // namespace probe
