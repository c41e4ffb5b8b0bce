#include "troupe/runtime.h"
#include "actors/api/internal/lost_arguments.h"
#include "runtime/call/constructor_arguments.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>

#include "actors/api/answered.h"
#include "actors/api/internal/journaled_calls.h"
#include "actors/api/internal/reservation.h"
#include "actors/api/workers/lending.h"
#include "core/auth/random.h"
#include "runtime/call/actor_cell.h"
#include "runtime/device/library_search.h"
#include "runtime/objects/object_client.h"
#include "runtime/process/process.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"
#include "runtime/worker/worker_start.h"
#include "troupe/callback.h"
#include "troupe/detail/function_list.h"
#include "troupe/nodes.h"
#include "troupe/object.h"
#include "troupe/supervision.h"
#include "troupe/tensor.h"

namespace troupe {
namespace {

// They travel through the control plane and lie in the control store.
constexpr std::size_t kMostConstructorBytes = 8 << 20;

ProcessOptions process_options(const RuntimeOptions& options) {
  ProcessOptions out;
  out.own_cluster = options.own_cluster();
  out.in_process = options.in_process();
  out.worker_exit_handlers = options.worker_exit_handlers();
  if (options.poll().count() >= 0) {
    out.poll = options.poll();
  } else if (const char* text = std::getenv("TROUPE_POLL_US")) {
    char* end = nullptr;
    long value = std::strtol(text, &end, 10);
    if (end == text || *end != '\0' || value < 0 || value > 1'000'000) {
      throw_failure(
          Error(ErrorKind::invalid_argument,
                fmt::format("TROUPE_POLL_US must be from 0 to 1000000 microseconds, got \"{}\"", text)));
    }
    out.poll = std::chrono::microseconds(value);
  }
  return out;
}

std::vector<const ClassTable*>& library_classes() {
  static std::vector<const ClassTable*> all;
  return all;
}

// Waits for an answer of the control plane, driving the lane meanwhile.
template <class T, class Ask>
T wait_for_answer(Ask ask) {
  return detail::answered<T>(ask).get();
}

// Another build may have added a field of such a type, even if no method of this build uses the type.
void register_own_skippers() {
  using codec_internal::register_skipper, codec_internal::skip_one;
  register_skipper("handle", &skip_one<Handle<detail::Functions>>);
  register_skipper("callback", &skip_one<ActorCallback<void()>>);
  register_skipper("troupe::Tensor", &skip_one<Tensor>);
}

}  // namespace

Runtime::Runtime(int argc, char** argv, const std::span<const ClassTable* const>& classes,
                 RuntimeOptions options) {
  const ClassTable* functions[] = {&detail::function_table()};
  for (std::span<const ClassTable* const> some :
       {classes, std::span<const ClassTable* const>(library_classes()),
        std::span<const ClassTable* const>(functions)}) {
    if (auto registered = register_classes(some); !registered) throw_failure(registered.error());
  }
  for (const OwnException& exception : options.exception_types()) register_exception(exception);
  register_own_skippers();
  preload_nvrtc_builtins();
  ProcessOptions process = process_options(options);
  process.has_durable_classes =
      std::ranges::any_of(classes, [](const ClassTable* table) { return table->save != nullptr; });
  if (auto worker = enter_worker_role()) Process::run_worker(*worker, process);
  std::vector<std::string> arguments(argv + std::min(argc, 1), argv + argc);
  auto started = Process::start_driver(options.head(), argc > 0 ? argv[0] : "driver", arguments, process);
  if (!started && started.error().kind == ErrorKind::not_found) started.error().kind = ErrorKind::unavailable;
  if (!started) throw_failure(started.error());
  process_ = std::move(*started);
}

Runtime::~Runtime() = default;

JobId Runtime::job() const { return process_->job(); }

namespace {

std::vector<NodeDescription> list_nodes(bool only_schedulable) {
  auto found = wait_for_answer<std::vector<NodeSummary>>(
      [](Answer<std::vector<NodeSummary>> answer) { Process::get().nodes(std::move(answer)); });
  std::vector<NodeDescription> out;
  for (auto& node : found) {
    if (only_schedulable && (!node.alive || node.draining)) continue;
    out.push_back(
        {node.id, std::move(node.name), node.alive, node.pid, std::move(node.total), std::move(node.free)});
  }
  return out;
}

}  // namespace

std::vector<NodeDescription> nodes() { return list_nodes(false); }
std::vector<NodeDescription> schedulable_nodes() { return list_nodes(true); }

void on_failure(FailureHandler handler) {
  ActorCell* cell = current().cell;
  Process::get().on_failure(cell != nullptr ? cell->identity().id : ActorId(), std::move(handler));
}

namespace detail {
namespace {

void check_constructor_attachments(const Attachments& attachments, const ActorOptions& options) {
  auto is_tensor = [](const Ref<Attachment>& one) { return one->kind() != Attachment::Kind::object; };
  if (std::ranges::any_of(attachments, is_tensor)) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        "constructor arguments cannot contain GPU tensors; pass them in a call"));
  }
  if (options.detached() || options.durability()) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        "the constructor arguments of a detached or durable actor cannot contain object "
                        "references or handles of ends_with_handles actors; pass them in a call"));
  }
}

Durability checked(const ClassTable& table, Durability plan) {
  if (table.save == nullptr || table.concurrency != 1) {
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("{} cannot be durable: a durable actor's class must "
                                                       "have save and load and must not be concurrent",
                                                       table.name)));
  }
  if (plan.place == Durability::Place::shared && (plan.path.empty() || plan.path[0] != '/')) {
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("JournalLocation::shared requires the absolute path "
                                                       "of a directory that all nodes share, got \"{}\"",
                                                       plan.path)));
  }
  std::array<std::uint8_t, sizeof plan.key> key;
  if (auto got = random_bytes(key); !got) throw_failure(got.error());
  std::memcpy(&plan.key, key.data(), key.size());
  return plan;
}

}  // namespace

void add_library_classes(std::span<const ClassTable* const> classes) {
  library_classes().insert(library_classes().end(), classes.begin(), classes.end());
}

ActorId running_actor() {
  const ActorCell* cell = current().cell;
  return cell != nullptr ? cell->identity().id : ActorId();
}

void expect_registered(const ClassTable& table) {
  if (find_class(table.name) == &table) return;
  throw_failure(Error(ErrorKind::invalid_argument, std::string("the class ") + table.name +
                                                       " is not among those given to troupe::Runtime (" +
                                                       class_names() + "): add it to troupe::classes<…>"));
}

ActorId spawn(const ClassTable& table, const ActorOptions& options, const Writer& args,
              std::optional<ActorId> owner) {
  tsan::LibraryScope hidden;
  expect_registered(table);
  if (options.get_or_create() && options.name().empty()) {
    throw_failure(
        Error(ErrorKind::invalid_argument, "get_or_create requires a name: ActorOptions().name(\"…\")"));
  }
  if (options.max_restarts() < -1) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("max_restarts must be >= 0, or -1 for unlimited, got {}", options.max_restarts())));
  }
  if (options.restart_window().count() < 0) {
    throw_failure(Error(ErrorKind::invalid_argument, fmt::format("restart_window must be >= 0, got {}ms",
                                                                 options.restart_window().count())));
  }
  if (options.pinned() && options.isolation() == Isolation::light) {
    throw_failure(Error(ErrorKind::invalid_argument, "light actors share a process, which cannot be pinned"));
  }
  if (!options.env().empty() && options.isolation() == Isolation::light) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        "env cannot be combined with light: light actors share a process and its variables"));
  }
  // In Python, a named actor ends with its handles too. get_or_create may return an actor of another spawner.
  bool name_keeps_it = !options.name().empty() && (interpreter() == nullptr || options.get_or_create());
  if (options.ends_with_handles() && (options.detached() || name_keeps_it)) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        "ends_with_handles cannot be combined with name or detached: a named or detached "
                        "actor can outlive its handles"));
  }
  if (options.detached() && options.on_failure()) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "on_failure cannot be combined with detached: a detached actor has no owner to notify"));
  }
  if (options.partitioning().count > 0 && options.name().empty())
    throw_failure(Error(ErrorKind::invalid_argument, "by_key() requires a name: ActorOptions().name(\"…\")"));
  if (options.partitioning().count > 0 && table.start != nullptr) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("{} cannot be used with by_key(), because it has a start hook; set a timer in "
                          "its constructor instead",
                          table.name)));
  }
  if (args.has_attachments()) check_constructor_attachments(*args.attachments(), options);
  if (args.size() > kMostConstructorBytes) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format(
                  "constructor arguments of {} bytes exceed the limit of {} bytes; pass large data in a call",
                  args.size(), kMostConstructorBytes)));
  }
  SpawnRequest request;
  request.class_name = table.name;
  request.shared = table.is_cluster_service || (table.face != nullptr && table.face->interface != nullptr);
  Attachments objects = args.has_attachments() ? *args.attachments() : Attachments();
  use_current_objects(objects);
  request.args = with_object_list(args.bytes(), objects);
  if (!objects.empty()) request.kept = std::make_shared<Attachments>(std::move(objects));
  request.name = options.name();
  request.detached = options.detached();
  request.get_or_create = options.get_or_create();
  request.light = options.isolation() == Isolation::light;
  request.pinned = options.pinned();
  request.variables = options.env();
  if (!request.light && !table.is_cluster_service) {
    auto variables = variables_of_child(options.env());
    if (!variables) throw_failure(variables.error());
    request.variables = std::move(*variables);
  }
  request.resources = options.resources();
  request.node = options.node();
  request.max_restarts = options.max_restarts();
  if (options.durability()) request.durability = checked(table, *options.durability());
  if (options.partitioning().count > 0) {
    request.partitioning = options.partitioning();
    request.partitioning.service = options.name();
  }
  request.restart_window = options.restart_window().count();
  request.on_failure = options.on_failure();
  request.owner = owner.value_or(running_actor());
  request.seat = options.seat();
  use_reservation(request);
  if (!request.resources.empty()) release_idle_workers();
  auto spawn_and_wait = [](SpawnRequest sent) {
    return wait_for_answer<ActorId>(
        [&](Answer<ActorId> answer) { Process::get().spawn_named(std::move(sent), std::move(answer)); });
  };
  // find() starts a service on behalf of no actor, and only if it is missing, which a replay would not
  // repeat.
  bool is_repeatable = request.detached && (request.get_or_create || !request.owner);
  if (request.durability && !is_repeatable && is_journaling())
    return spawn_journaled(std::move(request), spawn_and_wait);
  return request.name.empty() ? Process::get().spawn(std::move(request)) : spawn_and_wait(std::move(request));
}

namespace {

// Kept by an object that nobody reads: the store tells when no process holds it any more.
struct Life {
  ActorId actor;
  ~Life() {
    if (!actor || !Process::running()) return;
    // What was called before is served first.
    default_lane().post_function([actor = actor] {
      when_done(ping(std::make_shared<ActorRef>(actor)).release(), [actor](const FutureState<void>&) {
        if (Process::running()) Process::get().kill(actor, true, [](const Result<bool>&) {});
      });
    });
  }
};

// The head stores the arguments, so a lost object cannot be replaced later.
void recompute_constructor_arguments(const Attachments& attachments) {
  ObjectList objects;
  for (const Ref<Attachment>& one : attachments) {
    if (one->kind() == Attachment::Kind::object)
      objects.push_back(Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(one.get())));
  }
  if (!has_recomputable_loss(objects)) return;
  answered<void>([&](Answer<bool> answer) {
    recompute_lost(objects, [answer = std::move(answer)](const Result<void>& done) {
      answer(done ? Result<bool>(true) : done.error());
    });
  }).get(kObjectPatience);
}

}  // namespace

ActorId spawn(const ClassTable& table, const ActorOptions& options, const Writer& args) {
  return spawn(table, options, args, std::nullopt);
}

std::shared_ptr<ActorRef> spawn_ref(const ClassTable& table, const ActorOptions& options,
                                    const Writer& args) {
  if (args.has_attachments()) recompute_constructor_arguments(*args.attachments());
  // A function's process goes on to others: what it spawned must not stay in their way.
  const ActorCell* cell = current().cell;
  bool of_function = cell != nullptr && &cell->table() == &function_table();
  bool counts = options.ends_with_handles() || (of_function && !options.detached() && options.name().empty());
  auto create = [&] {
    ActorId id = spawn(table, options, args);
    if (of_function && !options.detached()) keep_worker_while_alive(id);
    return id;
  };
  if (!counts) return std::make_shared<ActorRef>(create());
  auto space = ObjectClient::get().reserve_now(1, kObjectPatience.count());
  if (!space && !options.ends_with_handles()) return std::make_shared<ActorRef>(create());
  if (!space) throw_failure(space.error());
  auto life = std::make_shared<Life>();
  auto object = space->seal(1, life);
  life->actor = create();
  return std::make_shared<ActorRef>(life->actor, std::move(object));
}

ActorId find(const char* class_name, const std::string& name) {
  return wait_for_answer<FoundActor>(
             [&](Answer<FoundActor> answer) { Process::get().find(name, class_name, std::move(answer)); })
      .id;
}

}  // namespace detail
// Not in the header, where every program would compile them.
RuntimeOptions::RuntimeOptions() = default;
RuntimeOptions::RuntimeOptions(const RuntimeOptions&) = default;
RuntimeOptions::RuntimeOptions(RuntimeOptions&&) noexcept = default;
RuntimeOptions& RuntimeOptions::operator=(const RuntimeOptions&) = default;
RuntimeOptions& RuntimeOptions::operator=(RuntimeOptions&&) noexcept = default;
RuntimeOptions::~RuntimeOptions() = default;

RuntimeOptions& RuntimeOptions::head(std::string address) { return head_ = std::move(address), *this; }

}  // namespace troupe
