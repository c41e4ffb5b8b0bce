// What follows the object's state in a snapshot, and its translation for another build.
#include <fmt/core.h>

#include "core/base/log.h"
#include "core/codec/conversion.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/method_names.h"
#include "runtime/durable/durable_actor.h"

namespace troupe {
namespace {

// Release 0.4 reads only the first format, and ignores what follows the outbox. So a snapshot has the second
// format if that release would lose a part of it.
constexpr std::uint64_t kTrailerFormat = 1, kEssentialTrailerFormat = 2;
constexpr MatchNames kSavedAndOwn{"the build that saved it", "this build"};

}  // namespace

Bytes DurableActor::trailer(const State& state) {
  ImageWriter out;
  bool is_essential = keys_ != nullptr || !timers_.empty() || outbox_.may_keep_messages();
  out.number(is_essential ? kEssentialTrailerFormat : kTrailerFormat);
  out.text(state.layout);
  outbox_.save(out);
  out.number(build_);
  out.number(keys_ != nullptr ? 1 : 0);
  out.text(encode_interfaces({interface()}));
  core_.each_answer([&](const RememberedPtr& answer) {
    if (!answer->value.empty()) out.number(answer->method);
  });
  outbox_.save_details(out);
  timers_.save(out);
  out.number(initial_timers_.size());
  for (const std::string& name : initial_timers_) out.text(name);
  bool may_have_callbacks = is_essential || state.layout.find("callback") != std::string::npos;
  auto method_names = may_have_callbacks ? method_names_by_key() : std::map<std::uint64_t, std::string>();
  out.number(method_names.size());
  for (const auto& [key, name] : method_names) {
    out.number(key);
    out.text(name);
  }
  return out.take();
}

Result<std::string_view> DurableActor::load_trailer(ImageReader from, bool may_drop) {
  Error inconsistent(ErrorKind::internal, fmt::format("the snapshot of {} is inconsistent", name_));
  Error other_kind(ErrorKind::mismatch, fmt::format("only one of {} and its snapshot has keys", name_));
  std::string_view layout;
  if (!from.rest().empty()) {
    if (std::uint64_t format = from.number(); format != kTrailerFormat && format != kEssentialTrailerFormat) {
      return Error(ErrorKind::mismatch,
                   fmt::format("the snapshot of {} has format {}, and this release reads formats up to {}",
                               name_, format, kEssentialTrailerFormat));
    }
    layout = from.text();
    if (!outbox_.load(from)) return inconsistent;
  }
  if (from.rest().empty()) return keys_ == nullptr ? Result<std::string_view>(layout) : other_kind;
  bool is_own_build = from.number() == build_;
  if ((from.number() != 0) != (keys_ != nullptr)) return other_kind;
  auto saved = decode_interfaces(from.bytes());
  if (!saved || saved->size() != 1) return inconsistent;
  MethodMap to_own(saved->front(), interface(), kSavedAndOwn);
  MethodMap to_saved(interface(), saved->front(), {kSavedAndOwn.to, kSavedAndOwn.from});
  core_.each_answer([&](RememberedPtr& answer) {
    if (answer->value.empty()) return;
    auto labeled = std::make_shared<Remembered>();
    labeled->value = answer->value;
    labeled->method = static_cast<std::uint16_t>(from.number());
    if (!is_own_build) translate_answer(*labeled, to_own, to_saved);
    answer = std::move(labeled);
  });
  if (!outbox_.load_details(from) || !timers_.load(from)) return inconsistent;
  for (std::uint64_t count = from.number(); count > 0 && from.good(); --count)
    initial_timers_.emplace(from.text());
  for (std::uint64_t count = from.number(); count > 0 && from.good(); --count) {
    std::uint64_t key = from.number();
    add_method_name(key, std::string(from.text()));
  }
  if (!from.good()) return inconsistent;
  if (auto translated = translate_timers(to_own, may_drop); !translated) return translated.error();
  return layout;
}

// A caller that repeats its call expects the result in the types of this build.
void DurableActor::translate_answer(Remembered& answer, const MethodMap& to_own, const MethodMap& to_saved) {
  if (answer.method == Remembered::kUnknownMethod) return;
  auto own = to_own.match(answer.method);
  auto back = own ? to_saved.match(own->number) : own;
  Result<Bytes> value = !back                     ? back.error()
                        : back->result != nullptr ? back->result->convert(answer.value, true)
                                                  : Result<Bytes>(std::move(answer.value));
  if (value) {
    answer.method = own->number;
    answer.value = std::move(*value);
    return;
  }
  answer.value.clear();
  answer.error = std::make_unique<const Error>(
      ErrorKind::actor_error,
      "the call has run, but an upgrade has made its result unreadable: " + value.error().message);
}

Result<void> DurableActor::translate_timers(const MethodMap& to_own, bool may_drop) {
  std::optional<Error> refusal;
  timers_.revise([&](DurableTimer& timer) {
    auto own = to_own.match(timer.method);
    Result<Bytes> args = !own                        ? own.error()
                         : own->arguments != nullptr ? own->arguments->convert(timer.args, may_drop)
                                                     : Result<Bytes>(std::move(timer.args));
    if (args) {
      timer.method = own->number;
      timer.args = std::move(*args);
      return true;
    }
    std::string problem =
        fmt::format("the timer \"{}\" of {} cannot run: {}", timer.name, name_, args.error().message);
    if (may_drop)
      log(Level::warning, problem + "; it was canceled");
    else if (!refusal)
      refusal.emplace(ErrorKind::mismatch, problem + "; to drop that data, use discard_unread_state()");
    return false;
  });
  return refusal ? Result<void>(*refusal) : Result<void>();
}

}  // namespace troupe
