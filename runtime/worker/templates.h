// A template is a further zygote of an interpreter, which has imported heavy libraries. Libraries read
// variables and count CPUs when they load, so each template is executed with the settings of its workers. The
// job's zygote passes requests to its templates and their notices back, so the agent does not know them.
//
// Owner: the zygote, which has one thread. A template that fails returns its requests to the zygote.
#pragma once

#include <poll.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/os/fd.h"
#include "core/os/process.h"
#include "runtime/worker/zygote.h"

namespace troupe::zygote {

// A variable of the job: the modules that its program has named for all workers, separated by commas. Without
// it, the kPreloadVariable of a worker has libraries that the binding has verified.
inline constexpr const char* kNamedPreloadVariable = "TROUPE_NAMED_PRELOAD";

// If this process is a template, imports its modules, and returns why it must not fork, or "".
std::optional<std::string> prepare_template();

class Templates {
 public:
  struct Message {
    std::uint64_t token = 0;
    std::string text;  // WorkerStart::encode
    std::vector<UniqueFd> fds;
    pid_t to_kill = 0;  // If it is set, the message has nothing else.
  };
  using Say = std::function<void(const Notice& notice, std::string_view text)>;

  // `new_process` describes another process of this program, and `say` tells the agent.
  Templates(std::function<SpawnOptions()> new_process, Say say)
      : new_process_(std::move(new_process)), say_(std::move(say)) {}

  // Returns false, and leaves the descriptors, if no template is to start this worker.
  bool take(std::uint64_t token, std::string_view text, std::vector<UniqueFd>& fds);
  std::optional<Message> take_returned();  // The zygote must start these workers itself.
  void kill(pid_t worker);
  void on_reaped(pid_t pid, int wait_status);  // For each child of the zygote that is not its own worker.

  void add_waits(std::vector<pollfd>& waits) const;
  bool is_any_loading() const;  // Then serve() has a deadline to check.
  void serve();                 // It never waits for a template that is alive.

 private:
  struct Key {
    std::string modules, cpus;
    std::vector<std::string> variables;
    bool operator<(const Key& other) const {
      return std::tie(modules, cpus, variables) < std::tie(other.modules, other.cpus, other.variables);
    }
  };
  struct Template {
    pid_t pid = 0;  // It is 0 once the process has been reaped.
    UniqueFd socket;
    bool is_ready = false;
    std::int64_t launched_at = 0, used_at = 0;
    std::deque<Message> outbox;
    std::set<std::uint64_t> unanswered;
    std::set<pid_t> workers;
  };

  static std::optional<Key> key_of(const WorkerStart& start);
  bool launch(const Key& key, Template& to);
  bool receive(const Key& key, Template& from);  // Returns false when the template has exited.
  static void flush(Template& to);
  void refuse(const Key& key, std::string_view why);
  void return_requests(Template& from);
  void bury(Template& gone);
  void end_surplus();

  std::function<SpawnOptions()> new_process_;
  Say say_;
  std::map<Key, Template> templates_;
  std::set<std::string> refused_;  // Lists of modules.
  std::deque<Message> returned_;
  std::set<pid_t> orphans_;  // The workers of templates that have exited.
};

}  // namespace troupe::zygote
