#include "actors/python/native/session.h"

#include <Python.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <mutex>
#include <optional>
#include <thread>

#include "actors/python/native/gil.h"
#include "actors/python/native/promises.h"
#include "actors/python/native/uploaded_directory.h"
#include "core/blobs/upload_name.h"
#include "core/os/process.h"
#include "runtime/environment/description.h"
#include "runtime/process/own_cluster.h"
#include "runtime/process/process.h"
#include "runtime/worker/interpreter.h"
#include "troupe/runtime.h"

namespace troupe::python {

class Connection {
 public:
  explicit Connection(const StartOptions& options) {
    std::lock_guard lock(mutex());
    Interpreter python{options.worker_command.at(0), options.job_name, options.troupe_command};
    python.worker_variables = options.worker_variables;
    if (!options.working_directory.empty()) {
      upload_.emplace(options.working_directory);
      replace_variable(python.worker_variables, kUploadVariable, upload_->tree());
      replace_variable(python.worker_variables, kUploadNameVariable, upload_->name());
      auto path = find_variable(python.worker_variables, kUploadPathVariable);
      if (path && path == find_variable(python.worker_variables, "PWD")) python.worker_directory = *path;
    }
    install_interpreter(std::move(python));
    if (!options.local_cluster.empty()) {
      std::vector<std::string> arguments = options.local_cluster;
      arguments.emplace_back(OwnCluster::kWithoutDurableState);
      auto launched = OwnCluster::launch(arguments);
      if (!launched) throw_failure(launched.error());
      cluster_ = std::move(*launched);
      cluster_->make_current();
    }
    ends_cluster_ = cluster_ || (options.head.empty() && OwnCluster::is_needed());
    std::vector<std::string> words = options.worker_command;
    std::vector<char*> arguments;
    arguments.reserve(words.size());
    for (std::string& word : words) arguments.push_back(word.data());
    runtime_.emplace(
        static_cast<int>(arguments.size()), arguments.data(), promise_classes(),
        options.head == "auto" ? RuntimeOptions().own_cluster(false) : RuntimeOptions().head(options.head));
    bool is_named = !options.head.empty() && options.head != "auto";
    if (upload_) upload_->share(is_named ? std::optional(options.head) : std::nullopt);
  }
  ~Connection() {
    if (::getpid() != creator_) {
      keep_forever(std::move(cluster_));  // It is the parent's.
      return;
    }
    std::lock_guard lock(mutex());
    // Any other head drops the upload after the last actor.
    if (upload_ && ends_cluster_) upload_->unshare();
    runtime_.reset();
    cluster_.reset();
  }
  Connection(const Connection&) = delete;

 private:
  // The connection of an interrupted troupe.init() may still be starting or ending.
  static std::mutex& mutex() {
    static std::mutex one;
    return one;
  }

  pid_t creator_ = ::getpid();
  std::unique_ptr<OwnCluster> cluster_;
  std::optional<Runtime> runtime_;
  std::optional<UploadedDirectory> upload_;
  bool ends_cluster_ = false;
};

namespace {

constinit std::atomic<std::uint32_t> running_session{0};
constinit std::uint32_t last_session = 0;
constinit bool has_worker_role = false;
constinit std::atomic<int> session_uses{0};
constinit thread_local int own_session_uses = 0;
void (*on_worker_start)() = nullptr;

std::shared_ptr<Connection>& current_connection() {
  static auto* const connection = new std::shared_ptr<Connection>;
  return *connection;
}

// Native code may hold the GIL for any time, so another thread waits for it.
std::string describe_python_stacks() {
  std::packaged_task<std::string()> describe([] {
    WithGil gil;
    try {
      return std::string(nb::str(nb::module_::import_("troupe._worker").attr("describe_stacks")()).c_str());
    } catch (const nb::python_error& e) {
      return std::string(e.what());
    }
  });
  std::future<std::string> text = describe.get_future();
  std::thread(std::move(describe)).detach();
  bool is_ready = text.wait_for(std::chrono::milliseconds(500)) == std::future_status::ready;
  return is_ready ? text.get() : "Python's stacks are unavailable, because native code holds the GIL.\n\n";
}

void start_worker() {
  PyOS_AfterFork_Child();
  has_worker_role = true;
  running_session = ++last_session;
  on_worker_start();
  PyEval_SaveThread();  // This thread takes the GIL for each call.
}

// The modules may register handlers for fork(), or start threads that import others.
std::string preload(const std::string& modules) {
  PyOS_AfterFork_Parent();
  std::string refusal = nb::str(package_attribute("_preload", "load")(modules.c_str())).c_str();
  PyOS_BeforeFork();
  return refusal;
}

}  // namespace

std::uint32_t current_session() { return running_session.load(std::memory_order_relaxed); }

bool is_worker() { return has_worker_role; }

void expect_session(std::uint32_t session) {
  if (session != 0 && session == current_session()) return;
  throw_failure(Error(ErrorKind::invalid_argument,
                      "troupe.shutdown() has ended the connection to the cluster that this belongs to"));
}

std::shared_ptr<Connection> connect(const StartOptions& options) {
  return std::make_shared<Connection>(options);
}

void begin_session(std::shared_ptr<Connection> connection) {
  current_connection() = std::move(connection);
  running_session = ++last_session;
}

void end_session() {
  std::shared_ptr<Connection> connection = std::move(current_connection());
  if (!connection) return;
  running_session = 0;
  PyThreadState* state = PyEval_SaveThread();
  // Each wait notices the end at its next check. A forked child has no other threads.
  while (Process::running() && session_uses > own_session_uses)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  connection.reset();
  PyEval_RestoreThread(state);
}

void run_worker(void (*on_start)()) {
  on_worker_start = on_start;
  install_interpreter(
      {.on_worker_start = start_worker, .describe_stacks = describe_python_stacks, .preload = preload});
  PyOS_BeforeFork();
  // Python is not finalized, so the static objects of its extensions must not be destroyed either.
  Runtime runtime(0, nullptr, promise_classes(),
                  RuntimeOptions().own_cluster(false).worker_exit_handlers(false));
  throw_failure(Error(ErrorKind::invalid_argument, "only a node can start a worker"));
}

SessionUse::SessionUse() {
  expect_session(current_session());
  ++session_uses;
  ++own_session_uses;
}

SessionUse::~SessionUse() {
  --own_session_uses;
  --session_uses;
}

void keep_forever(std::shared_ptr<const void> value) {
  static std::mutex mutex;
  static auto* const kept = new std::vector<std::shared_ptr<const void>>;
  std::lock_guard lock(mutex);
  kept->push_back(std::move(value));
}

bool may_release(std::uint32_t session) { return session == current_session() || !Process::running(); }

}  // namespace troupe::python
