// Sends calls to Python actors, C++ actors and function workers.
//
// Any thread, with or without the GIL, unless a function waits. Errors: Failure.
#pragma once

#include <optional>

#include "actors/python/native/outcome.h"
#include "troupe/function.h"

namespace troupe::python {

// An item of a stream, before it is known whether a Python or a C++ actor has written it.
struct StreamItem {
  std::string bytes;
  Attachments attachments;

  template <class Archive>
  void save(Archive& /*archive*/) const {}
  template <class Archive>
  void load(Archive& archive) {
    read(archive.reader());
  }
  void read(Reader& from);
  Value to_value(const std::shared_ptr<const TypedMethod>& method) const;  // It is null for a Python actor.
};

// The call of a generator function. Dropping it cancels the call.
class StreamingFunction {
 public:
  StreamingFunction(Ref<CallState> call, bool has_backpressure)
      : call_(std::move(call)), has_backpressure_(has_backpressure) {}
  StreamingFunction(StreamingFunction&&) noexcept = default;
  ~StreamingFunction() { cancel(false); }

  void cancel(bool with_force);
  void grant_item();  // The reader has taken one.

 private:
  Ref<CallState> call_;
  bool has_backpressure_;
};

struct ItemStream {
  InSession<Stream<StreamItem>> stream;
  std::shared_ptr<Actor> actor;
  std::shared_ptr<const TypedMethod> method;  // It is null unless the callee is C++.
  std::optional<InSession<StreamingFunction>> function = {};

  // It has no value at the end. Only one may be pending at a time.
  Future<std::optional<StreamItem>> next() { return stream.get().next_async(); }
  Origin origin() const {
    return method ? Origin::runtime : function ? Origin::python_function : Origin::python_actor;
  }
};

// A call with pending references as arguments is sent when those are done. If the actor is ordered, the
// caller's later calls wait for it.
std::shared_ptr<Outcome> call_python_actor(const std::shared_ptr<Actor>& actor, Call call,
                                           const CallOptions& options, bool is_ordered);
std::shared_ptr<Outcome> call_function(Call call, const FunctionOptions& options, detail::WorkKind& kind);
std::shared_ptr<Outcome> call_cpp_actor(const std::shared_ptr<Actor>& actor, const Value& arguments,
                                        const CallOptions& options);

ItemStream stream_from_function(Call call, const FunctionOptions& options, detail::WorkKind& kind);
// The arguments must have no pending references.
ItemStream stream_from_python_actor(const std::shared_ptr<Actor>& actor, Call call,
                                    const CallOptions& options, bool has_backpressure);
ItemStream stream_from_cpp_actor(const std::shared_ptr<Actor>& actor, const Value& arguments,
                                 const CallOptions& options);

struct ActorDescription {
  std::string class_name;
  bool is_foreign = false;              // The actor belongs to another user.
  std::optional<std::string> python;    // See troupe._actors.Description.
  std::vector<std::string> signatures;  // Of a C++ actor's methods.
};

// Waits until the actor has been constructed, but not for its running calls.
ActorDescription describe_actor(const std::shared_ptr<Actor>& actor);

}  // namespace troupe::python
