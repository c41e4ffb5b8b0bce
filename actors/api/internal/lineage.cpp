#include "actors/api/internal/lineage.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>

#include "actors/api/internal/lost_arguments.h"
#include "core/base/log.h"
#include "core/base/thread_sanitizer.h"
#include "core/text/units.h"
#include "runtime/lane/lane.h"
#include "runtime/objects/object_client.h"

namespace troupe::detail {
namespace {

constexpr std::size_t kMaxLineageDepth = 10'000;
constexpr std::uint64_t kMaxLineageBytes = 128 << 20;
constexpr const char* kOtherOrder =
    ": its call is not deterministic, because it returned its results in another order";

void warn_about_lineage(const std::string& limit) {
  static std::atomic<bool> has_warned = false;
  if (!has_warned.exchange(true))
    log(Level::warning, "some objects cannot be recomputed if their node is lost, because " + limit);
}

Error not_recomputed(const ObjectId& id, const std::string& why) {
  return {ErrorKind::object_lost,
          fmt::format("object {} is lost and could not be reconstructed{}", to_string(id), why)};
}

}  // namespace

struct Lineage::Shared {
  std::recursive_mutex mutex;  // Releasing a reference may destroy a lineage, which locks it again.
  std::uint64_t description_bytes = 0, kept_bytes = 0;
  std::unordered_map<ObjectId, std::weak_ptr<KeptValue>> kept;
  std::vector<std::weak_ptr<Origin>> lost;  // The eager ones that nothing has started to recompute.
};

Lineage::Shared& Lineage::shared() {
  static auto* one = new Shared;  // References may outlive static objects.
  return *one;
}

struct Lineage::Origin final : LossListener, std::enable_shared_from_this<Origin> {
  Origin(std::shared_ptr<Lineage> of, std::size_t at) : lineage(std::move(of)), index(at) {}
  void on_lost() override {
    std::lock_guard lock(shared().mutex);
    if (lineage->request_.is_eager) shared().lost.push_back(weak_from_this());
  }

  const std::shared_ptr<Lineage> lineage;
  const std::size_t index;
  Ref<ObjectHandle> replacement;
};

struct Lineage::KeptValue {
  explicit KeptValue(Ref<ObjectHandle> kept) : object(std::move(kept)) {
    shared().kept_bytes += object->size();
  }
  KeptValue(const KeptValue&) = delete;
  ~KeptValue() {
    std::lock_guard lock(shared().mutex);
    shared().kept_bytes -= object->size();
    auto entry = shared().kept.find(object->id());
    if (entry != shared().kept.end() && entry->second.expired()) shared().kept.erase(entry);
  }

  const Ref<ObjectHandle> object;
};

struct Lineage::Attempt {
  Attachments inputs;
  ObjectList recomputable_inputs;
  std::size_t missing = 1;
  std::optional<Error> failure;
  std::uint64_t first_serial = 0;
};

// ---- recording ----

Lineage::Lineage(LineageRequest request, const EncodedArguments& arguments, const ResultObjects& results)
    : request_(std::move(request)),
      arguments_(arguments.bytes.bytes().begin(), arguments.bytes.bytes().end()),
      checksum_(results.checksum),
      checksum_in_any_order_(results.checksum_in_any_order),
      outputs_(results.objects.size()) {
  std::lock_guard lock(shared().mutex);
  for (const Ref<ObjectHandle>& object : arguments.objects) {
    auto origin = origin_of(*object);
    if (!origin) continue;
    depth_ = std::max(depth_, origin->lineage->depth_ + 1);
    chain_kept_ = std::max(chain_kept_, origin->lineage->chain_kept_);
  }
  auto reference = arguments.objects.begin();  // The references are a subsequence of the attachments.
  for (const Ref<Attachment>& attachment :
       arguments.bytes.has_attachments() ? *arguments.bytes.attachments() : Attachments()) {
    bool is_reference = reference != arguments.objects.end() && reference->get() == attachment.get();
    inputs_.push_back(is_reference ? describe_input(*reference++) : Input{.other = attachment});
  }
  size_ = 2 * sizeof(Lineage) + arguments_.size() + inputs_.size() * sizeof(Input) +
          outputs_.size() * sizeof(Output);
  shared().description_bytes += size_;
}

// A long chain is destroyed in a loop, because recursion would overflow the stack.
Lineage::~Lineage() {
  static constinit thread_local std::vector<std::shared_ptr<Lineage>>* released = nullptr;
  {
    std::lock_guard lock(shared().mutex);
    shared().description_bytes -= size_;
  }
  std::vector<std::shared_ptr<Lineage>> sources;
  bool is_outermost = released == nullptr;
  if (is_outermost) released = &sources;
  for (Input& input : inputs_) {
    if (input.source) released->push_back(std::move(input.source));
  }
  if (!is_outermost) return;
  while (!sources.empty()) {
    std::shared_ptr<Lineage> last = std::move(sources.back());
    sources.pop_back();
  }
  released = nullptr;
}

std::shared_ptr<Lineage::Origin> Lineage::origin_of(const ObjectHandle& object) {
  return std::static_pointer_cast<Origin>(object.listener());
}

Lineage::Input Lineage::describe_input(const Ref<ObjectHandle>& object) {
  if (auto origin = origin_of(*object)) return {.source = origin->lineage, .index = origin->index};
  if (auto known = shared().kept.find(object->id()); known != shared().kept.end()) {
    if (auto value = known->second.lock()) return {.value = std::move(value)};
  }
  auto [memory, disk] = ObjectClient::get().capacity();
  // A loop that puts a new value in each step must not fill the disk.
  bool is_chain_full = depth_ > 1 && chain_kept_ + object->size() > memory;
  if (is_chain_full || shared().kept_bytes + object->size() > (memory + disk) / 4)
    return {.id = object->id()};
  auto value = std::make_shared<KeptValue>(object);
  shared().kept[object->id()] = value;
  chain_kept_ += object->size();
  return {.value = std::move(value)};
}

// A result without lineage ends its chain, so the earlier part is released.
void Lineage::record(LineageRequest request, const EncodedArguments& arguments,
                     const ResultObjects& results) {
  tsan::LibraryScope hidden;
  std::uint64_t first_serial = request.first_serial;
  auto lineage = std::make_shared<Lineage>(std::move(request), arguments, results);
  std::lock_guard lock(shared().mutex);
  if (lineage->depth_ > kMaxLineageDepth)
    return warn_about_lineage(fmt::format("they follow from more than {} calls", kMaxLineageDepth));
  if (shared().description_bytes > kMaxLineageBytes) {
    return warn_about_lineage(fmt::format("the arguments of their calls exceed {}",
                                          text::format_size(static_cast<double>(kMaxLineageBytes))));
  }
  for (std::size_t i = 0; i < results.objects.size(); ++i)
    lineage->adopt(i, results.objects[i], first_serial);
}

// An object that is older than the call may be one of its arguments, which must not refer to the call.
void Lineage::adopt(std::size_t index, const Ref<ObjectHandle>& object, std::uint64_t first_serial) {
  Output& output = outputs_[index];
  output.id = object->id();
  output.size = object->size();
  output.fingerprint = ObjectClient::get().fingerprint_of(*object);
  auto origin = std::make_shared<Origin>(shared_from_this(), index);
  if (object->serial() >= first_serial && object->set_listener(origin)) output.origin = origin;
}

// ---- recomputing ----

bool Lineage::has_lineage(const ObjectHandle& object) { return object.listener() != nullptr; }

Ref<ObjectHandle> Lineage::current(Ref<ObjectHandle> object) {
  tsan::LibraryScope hidden;
  std::lock_guard lock(shared().mutex);
  for (auto origin = origin_of(*object); origin && origin->replacement; origin = origin_of(*object))
    object = origin->replacement;
  return object;
}

// All lost results start together, so that a released argument of several is recomputed only once.
void Lineage::recompute(const Ref<ObjectHandle>& lost, Obtained then) {
  tsan::LibraryScope hidden;
  std::vector<std::shared_ptr<Origin>> others;
  {
    std::lock_guard lock(shared().mutex);
    for (const auto& weak : std::exchange(shared().lost, {})) {
      if (auto other = weak.lock(); other && !other->replacement) others.push_back(std::move(other));
    }
  }
  Ref<ObjectHandle> object = current(lost);
  std::shared_ptr<const Error> why = object->lost();
  if (auto origin = why ? origin_of(*object) : nullptr)
    origin->lineage->obtain(origin->index, std::move(then));
  else
    then(why ? Result<Ref<ObjectHandle>>(*why) : std::move(object));
  for (const auto& other : others)
    other->lineage->obtain(other->index, [](const Result<Ref<ObjectHandle>>&) {});
}

Ref<ObjectHandle> Lineage::available(std::size_t index) const {
  std::shared_ptr<Origin> origin = outputs_[index].origin.lock();
  if (!origin) return nullptr;
  Ref<ObjectHandle> object =
      origin->replacement ? current(origin->replacement) : ObjectClient::get().find(outputs_[index].id);
  bool is_usable = object && !object->lost() && (origin->replacement || origin_of(*object) == origin);
  return is_usable ? object : nullptr;
}

void Lineage::obtain(std::size_t index, Obtained then) {
  std::unique_lock lock(shared().mutex);
  bool is_lost = !outputs_[index].origin.expired();
  if (Ref<ObjectHandle> object = available(index)) {
    lock.unlock();
    return then(std::move(object));
  }
  if (is_lost && waiting_.empty() && recomputations_ >= request_.times) {
    Error why(
        ErrorKind::object_lost,
        fmt::format(
            "object {} is lost and was already reconstructed {} times, the maximum that its call allows",
            to_string(outputs_[index].id), request_.times));
    lock.unlock();
    return then(std::move(why));
  }
  repairs_loss_ |= is_lost;
  waiting_.emplace_back(index, std::move(then));
  if (waiting_.size() > 1) return;
  lock.unlock();
  default_lane().post_function([self = shared_from_this()] { self->gather_inputs(); });
}

void Lineage::gather_inputs() {
  auto attempt = std::make_shared<Attempt>();
  attempt->inputs.resize(inputs_.size());
  attempt->missing += inputs_.size();
  auto arrive = [self = shared_from_this(), attempt] {
    std::lock_guard lock(shared().mutex);
    if (--attempt->missing == 0) default_lane().post_function([self, attempt] { self->call(attempt); });
  };
  for (std::size_t i = 0; i < inputs_.size(); ++i) {
    const Input& input = inputs_[i];
    auto take = [attempt, arrive, i, has_source = input.source != nullptr](Result<Ref<ObjectHandle>> object) {
      std::lock_guard lock(shared().mutex);
      if (object) attempt->inputs[i] = Ref<Attachment>::share(object->get());
      if (object && has_source) attempt->recomputable_inputs.push_back(*object);
      if (!object && !attempt->failure) attempt->failure = object.error();
      arrive();
    };
    if (input.source) {
      input.source->obtain(input.index, take);
    } else if (input.other) {
      attempt->inputs[i] = input.other;
      arrive();
    } else if (Ref<ObjectHandle> object =
                   input.value ? input.value->object : ObjectClient::get().find(input.id)) {
      take(std::move(object));
    } else {
      take(Error(ErrorKind::object_lost,
                 fmt::format("a lost object could not be reconstructed, because its argument {} exceeded the "
                             "limit of values that lineage keeps, and was released; keep a reference to it",
                             to_string(input.id))));
    }
  }
  arrive();
}

void Lineage::call(const std::shared_ptr<Attempt>& attempt) {
  if (attempt->failure) return finish(*attempt->failure);
  attempt->first_serial = ObjectHandle::next_serial();
  try {
    Reader arguments(arguments_, &attempt->inputs);
    auto finished = [self = shared_from_this(), attempt](FutureState<ResultObjects>& done) {
      self->called(*attempt, done.status() == CallState::kFailed ? Result<ResultObjects>(done.error())
                                                                 : std::move(*done.value));
    };
    when_done(request_.repeat(arguments).release(), std::move(finished));
  } catch (...) {
    called(*attempt, failure_of(std::current_exception()));
  }
}

bool Lineage::is_unchanged(std::size_t index, const ObjectHandle& repeated) const {
  const Output& output = outputs_[index];
  return repeated.id() == output.id || (repeated.size() == output.size &&
                                        ObjectClient::get().fingerprint_of(repeated) == output.fingerprint);
}

// The program still has the rest of the first run's result. New objects fit it if they equal the lost ones,
// which restores the first run, or if they replace all that differs, which gives the second run. The latter
// excludes several parts, because some of them may already have been used.
Result<void> Lineage::check_results(const ResultObjects& repeated) const {
  const ObjectList& results = repeated.objects;
  const ObjectId& id = outputs_.front().id;
  if (repeated.has_several_parts && repeated.checksum != checksum_ &&
      repeated.checksum_in_any_order == checksum_in_any_order_)
    return not_recomputed(id, kOtherOrder);
  if (results.size() != outputs_.size()) {
    return not_recomputed(
        id, fmt::format(": its call is not deterministic, because it returned {} objects instead of {}",
                        results.size(), outputs_.size()));
  }
  bool is_replaceable = !repeated.has_several_parts && repeated.checksum == checksum_;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (is_unchanged(i, *results[i]) || (is_replaceable && !available(i))) continue;
    if (results[i]->size() != outputs_[i].size) {
      return not_recomputed(
          id, fmt::format(": its call is not deterministic, because result {} has {} bytes instead of {}", i,
                          results[i]->size(), outputs_[i].size));
    }
    auto is_moved_here = [&](const Ref<ObjectHandle>& other) { return is_unchanged(i, *other); };
    if (std::ranges::any_of(results, is_moved_here)) return not_recomputed(id, kOtherOrder);
    return not_recomputed(id,
                          fmt::format(": its call is not deterministic, because the contents of result {} "
                                      "have changed, so they would not fit the rest of its first run",
                                      i));
  }
  return {};
}

void Lineage::called(const Attempt& attempt, Result<ResultObjects> repeated) {
  // An actor call is not repeated by itself if an argument is lost while it runs.
  if (!repeated && tells_of_loss(repeated.error()) && has_recomputable_loss(attempt.recomputable_inputs))
    return gather_inputs();
  std::unique_lock lock(shared().mutex);
  Result<ObjectList> results = ObjectList();
  if (!repeated)
    results = not_recomputed(outputs_[waiting_.front().first].id, "").because(repeated.error());
  else if (auto checked = check_results(*repeated); !checked)
    results = checked.error();
  else
    results = std::move(repeated->objects);
  for (std::size_t i = 0; results && i < outputs_.size(); ++i) {
    Ref<ObjectHandle>& object = (*results)[i];
    if (Ref<ObjectHandle> survivor = available(i)) {
      object = std::move(survivor);
      continue;
    }
    std::shared_ptr<Origin> lost = outputs_[i].origin.lock();
    if (lost && origin_of(*current(object)) != lost) lost->replacement = object;
    adopt(i, object, attempt.first_serial);
  }
  if (results && repairs_loss_) ++recomputations_;
  lock.unlock();
  finish(results);
}

void Lineage::finish(const Result<ObjectList>& results) {
  std::unique_lock lock(shared().mutex);
  auto waiting = std::exchange(waiting_, {});
  repairs_loss_ = false;
  lock.unlock();
  for (auto& [index, then] : waiting)
    then(results ? Result<Ref<ObjectHandle>>((*results)[index]) : results.error());
}

}  // namespace troupe::detail
