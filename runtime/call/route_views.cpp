#include "runtime/call/route_views.h"

#include <fmt/core.h>

#include <algorithm>

#include "runtime/call/class_table.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/method_names.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"

namespace troupe {

namespace {

const ClassInterface* own_interface(const std::string& class_name) {
  const ClassTable* table = find_class(class_name);
  bool shared = table != nullptr && table->face != nullptr && table->face->interface != nullptr;
  return shared ? &table->face->interface->get() : find_interface(class_name);
}

Error not_shared(const std::string& class_name) {
  return Error(ErrorKind::mismatch,
               "the actor runs in another program, or another build of this one, where its class " +
                   class_name + " is not shared: add .shared() to its description there");
}

}  // namespace

RouteViews::RouteViews(std::string class_name, const Interfaces* theirs)
    : class_name_(std::move(class_name)),
      foreign_(theirs != nullptr),
      there_(foreign_ ? find_in(*theirs, class_name_) : own_interface(class_name_)) {
  if (there_ == nullptr) return;
  for (const MethodSignature& method : there_->methods) {
    keys_.push_back(method.key());
    // A caller that has only the key, such as Python, needs these types after an upgrade of the actor.
    if (foreign_ && method.can_evolve()) keep_signature(method);
  }
}

Result<const ClassInterface*> RouteViews::there() const {
  if (there_ != nullptr) return there_;
  if (foreign_) return not_shared(class_name_);
  return Error(ErrorKind::mismatch,
               fmt::format("the actor is of class {}, which does not match this handle", class_name_));
}

Result<MethodMatch> RouteViews::find(const ClassFace& of, std::uint16_t method) {
  auto known = std::find_if(maps_.begin(), maps_.end(), [&](const auto& map) { return map.first == &of; });
  if (known != maps_.end()) return known->second.match(method);
  auto there = this->there();
  if (!there) return there.error();
  if (foreign_ && (*there)->callbacks_only) return not_shared(class_name_);
  const ClassInterface* here = of.interface != nullptr ? &of.interface->get() : find_interface(of.name);
  if (here == nullptr) {
    return Error(
        ErrorKind::mismatch,
        std::string("the actor runs in another program, or another build of this one: to call it, add "
                    ".shared() to the description of ") +
            of.name);
  }
  MethodMap::Names names = foreign_ ? MethodMap::Names{"this program", "the actor's program"}
                                    : MethodMap::Names{here->name.c_str(), (*there)->name.c_str()};
  return maps_.emplace_back(&of, MethodMap(*here, **there, names)).second.match(method);
}

Result<MethodMatch> RouteViews::find(std::uint64_t key, const MethodSignature* types) {
  if (auto known = by_key_.find({key, types}); known != by_key_.end()) return known->second;
  auto match = match_key(key, types);
  if (match) by_key_[{key, types}] = *match;
  return match;
}

Result<MethodMatch> RouteViews::match_key(std::uint64_t key, const MethodSignature* types) const {
  auto there = this->there();
  if (!there) return there.error();
  const std::vector<MethodSignature>& methods = (*there)->methods;
  auto same = static_cast<std::size_t>(std::find(keys_.begin(), keys_.end(), key) - keys_.begin());
  if (same < methods.size() && types == nullptr) return MethodMatch{static_cast<std::uint16_t>(same)};
  const MethodSignature* earlier = same < methods.size() ? &methods[same] : find_kept_signature(key);
  MethodSignature wanted = types != nullptr ? *types : earlier != nullptr ? *earlier : MethodSignature();
  if (wanted.name.empty() && earlier != nullptr) wanted.name = earlier->name;
  // A callback's key reveals the name if the callback was bound with the caller's types.
  for (auto method = methods.begin(); wanted.name.empty() && method != methods.end(); ++method)
    if (MethodSignature{method->name, wanted.takes, wanted.gives}.key() == key) wanted.name = method->name;
  if (wanted.name.empty() && types != nullptr) wanted.name = method_names_by_key()[key];
  if (!wanted.name.empty())
    return match_method(wanted, **there, {"the caller's build", "the actor's program"});
  return Error(
      ErrorKind::mismatch,
      fmt::format("the actor's class {} no longer has a method that matches this callback", class_name_));
}

Result<MethodMatch> RouteTable::method_there(Route& route, const CallRequest& request) {
  if (request.key == 0 && request.method >= kFirstBuiltIn) return MethodMatch{request.method};
  if (route.state == Route::open && route.peer->has_dynamic_classes()) {
    // The C++ code of a binding calls only its own classes, such as the controller of a sweep.
    if (dynamic_classes() != nullptr && request.key == 0 && route.class_name == request.of->name) {
      route.of = request.of;
      return MethodMatch{request.method};
    }
    if (request.type != nullptr) return MethodMatch{kTypedMethod};
    return Error(ErrorKind::mismatch,
                 fmt::format("{} is a Python class, whose methods cannot be callbacks or be "
                             "called by durable actors; use Handle::call() in another actor",
                             route.class_name));
  }
  const Interfaces* theirs = route.state == Route::open ? route.peer->theirs() : nullptr;
  if (request.key == 0 && theirs == nullptr && route.class_name == request.of->name) {
    const ClassTable* own = find_class(route.class_name);
    if (own == nullptr || own->face == request.of) {
      route.of = request.of;
      return MethodMatch{request.method};
    }
  }
  if (!route.views) route.views = std::make_unique<RouteViews>(route.class_name, theirs);
  return request.key != 0 ? route.views->find(request.key, request.signature)
                          : route.views->find(*request.of, request.method);
}

}  // namespace troupe
