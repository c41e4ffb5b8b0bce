// Workers that crash, exit, hang or outwait their driver. lifecycle_test.py checks the output and the files.
#include <sys/mman.h>

#include <exception>
#include <thread>

#include "program.h"

using namespace workers;

void append_line(const std::string& file, const std::string& line) {
  std::ofstream(file, std::ios::app) << line << '\n';
}

[[gnu::noinline]] int recurse(const volatile int* depth) {
  volatile int next = *depth + 1;
  return next > 0 ? recurse(&next) + 1 : 0;
}

[[gnu::noinline]] void throw_error() { throw std::runtime_error("the last words"); }
[[gnu::noinline]] void throw_through_noexcept(void (*thrower)()) noexcept { thrower(); }

// NOLINTBEGIN: each of these faults is deliberate.
[[gnu::noinline]] int cause_fault(const std::string& how) {
  volatile int zero = 0;
  volatile int* volatile nowhere = nullptr;
  void (*volatile nothing)() = nullptr;
  if (how == "null") return *nowhere;
  if (how == "call") nothing();
  if (how == "overflow") return recurse(&zero);
  if (how == "abort") std::abort();
  if (how == "terminate") throw_through_noexcept(throw_error);
  if (how == "arithmetic") std::raise(SIGFPE);
  if (how == "instruction") std::raise(SIGILL);
  if (how == "bus")
    return *static_cast<volatile char*>(mmap(nullptr, 1, PROT_READ, MAP_SHARED, memfd_create("", 0), 0));
  if (how == "heap") {  // The allocator aborts while it holds its lock.
    void* volatile block = std::malloc(5000);
    void* volatile guard = std::malloc(5000);
    std::free(block);
    std::free(block);
    std::free(guard);
  }
  if (how == "thread") std::thread([] { cause_fault("null"); }).join();
  return zero;
}
// NOLINTEND

int crash_in_task(const std::string& how) { return cause_fault(how); }

struct Global {
  bool is_used = false;
  ~Global() {
    if (is_used) append_line("exits", "global");
  }
} global;

void write_everywhere() {
  static std::ofstream function_static("exits", std::ios::app);
  thread_local std::ofstream per_thread("exits", std::ios::app);
  function_static << "static\n";
  per_thread << "thread_local\n";
  global.is_used = true;
  std::atexit([] { append_line("exits", "atexit"); });
}

void hang() { std::this_thread::sleep_for(1h); }
int sleep_briefly() { return usleep(100'000); }

class Subject {
 public:
  int crash(const std::string& how) { return cause_fault(how); }
  void write() { write_everywhere(); }
  void hang_at_exit() { std::atexit(hang); }
  void run_forever() {
    mark("method");
    hang();
  }
  void throw_nested() {
    try {
      throw std::invalid_argument("the inner cause");
    } catch (...) {
      std::throw_with_nested(std::runtime_error("the outer failure"));
    }
  }
  troupe::Future<void> wait() { return waiters_.emplace_back().future(); }

 private:
  std::vector<troupe::Promise<void>> waiters_;
};
template <>
inline constexpr auto troupe::actor<Subject> =
    troupe::describe<Subject>("Subject")
        .methods<&Subject::crash, &Subject::write, &Subject::hang_at_exit, &Subject::run_forever,
                 &Subject::throw_nested, &Subject::wait>()
        .concurrent(2);

void hang_in_task() {
  mark("task");
  hang();
}

template <class F>
void print_failure(F call) {
  troupe::Error error = failure_of(call);
  std::printf("error: %s\n", error.describe().c_str());
  for (const troupe::Error* one = &error; one != nullptr; one = one->cause.get()) {
    if (one->wait_status >= 0) std::printf("signal: %d\n", WTERMSIG(one->wait_status));
    for (const std::string& frame : one->backtrace) std::printf("frame: %s\n", frame.c_str());
  }
}

void await_exit_handlers() {
  eventually([] { return std::filesystem::exists("exits") && std::filesystem::file_size("exits") == 34; },
             "the worker has written its files");
}

// The worker has been idle for two of its checks after this pause.
void pause_driver() {
  auto options = troupe::FunctionOptions().retries(0);
  std::vector<troupe::Future<int>> tasks;
  tasks.reserve(8);
  for (int i = 0; i < 8; ++i) tasks.push_back(troupe::submit<&sleep_briefly>(options));
  tasks.front().wait_for(1min);
  std::string self = std::to_string(getpid());
  check(std::system(("kill -STOP " + self + "; sleep 11; kill -CONT " + self).c_str()) == 0,
        "the pause works");
  troupe::when_all(std::move(tasks)).get();
}

int main(int argc, char** argv) {
  std::string how = argc > 2 ? argv[2] : "";
  if (how == "abort" && std::getenv("TEST_OWN_HANDLER") != nullptr)
    std::signal(SIGABRT, [](int) { _exit(42); });
  std::atexit([] { append_line("main", "atexit"); });
  auto spawn = [](const troupe::ActorOptions& options = {}) { return troupe::spawn<Subject>(options); };
  Cases cases;
  cases["crash"] = [&] { print_failure([&] { spawn().call<&Subject::crash>(how).get(); }); };
  cases["crash_in_task"] = [&] {
    print_failure([&] { troupe::submit<&crash_in_task>(troupe::FunctionOptions().retries(0), how).get(); });
  };
  cases["nested"] = [&] { print_failure([&] { spawn().call<&Subject::throw_nested>().get(); }); };
  cases["end_of_job"] = [&] { spawn().call<&Subject::write>().get(); };
  cases["light"] = [&] { spawn(troupe::ActorOptions().light()).call<&Subject::write>().get(); };
  cases["killed"] = [&] {
    auto subject = spawn();
    subject.call<&Subject::write>().get();
    subject.kill().get();
    await_exit_handlers();
  };
  cases["last_handle"] = [&] {
    spawn(troupe::ActorOptions().ends_with_handles()).call<&Subject::write>().get();
    await_exit_handlers();
  };
  cases["idle_task_worker"] = [&] {
    troupe::submit<&write_everywhere>().get();
    await_exit_handlers();
  };
  cases["detached"] = [&] { spawn(troupe::ActorOptions().detached()).call<&Subject::write>().get(); };
  cases["hang_at_exit"] = [&] { spawn().call<&Subject::hang_at_exit>().get(); };
  cases["hang"] = [&] {
    (void)spawn().call<&Subject::run_forever>();
    (void)troupe::submit<&hang_in_task>();
    await_mark("method");
    await_mark("task");
  };
  cases["stall"] = [&] {
    auto subject = spawn();
    for (int i = 0; i < 3; ++i) (void)subject.call<&Subject::wait>();
    await_mark("warned");
  };
  cases["pause"] = pause_driver;
  troupe::RuntimeOptions options;
  if (how == "without_handlers") options.worker_exit_handlers(false);
  int status = run_case(argc, argv, troupe::classes<Subject>, cases, options);
  if (std::getenv("TEST_IN_PROCESS") == nullptr) return status;
  return status + run_case(1, argv, troupe::classes<Subject>, {{"", [&] { spawn().ready().get(); }}});
}
