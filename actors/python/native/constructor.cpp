#include "actors/python/native/constructor.h"

#include <fmt/core.h>

#include "runtime/call/constructor_arguments.h"

namespace troupe::python {
namespace {

constexpr std::size_t kMaxBytesAtHead = 8 << 20;  // The limit of detail::spawn().

// The new object follows the others, so the stored bytes find those at the same positions.
Writer stored(const Writer& arguments) {
  ObjectSpace space = detail::object_space(arguments.size(), kObjectPatience);
  space.write(0, arguments.bytes());
  Writer reference;
  for (const Ref<Attachment>& one : arguments.has_attachments() ? *arguments.attachments() : Attachments())
    reference.attach(one);
  codec_internal::write(reference, true);
  codec_internal::write(reference, AnyObject(space.seal(arguments.size())));
  return reference;
}

}  // namespace

std::shared_ptr<Actor> spawn_with(const ClassTable& table, const ActorOptions& options, const Call& call) {
  Writer arguments;
  codec_internal::write(arguments, false);
  call.write(arguments);
  if (arguments.size() <= kMaxBytesAtHead || (options.detached() && arguments.has_attachments()))
    return spawn_counted(table, options, arguments);
  if (!options.detached()) return spawn_counted(table, options, stored(arguments));
  if (options.max_restarts() != 0) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("the constructor arguments of a detached actor with max_restarts must have "
                          "at most {} bytes, got {}; pass large data in a call",
                          kMaxBytesAtHead, arguments.size())));
  }
  const Writer kept = stored(arguments);
  const std::vector<std::byte> bytes = with_object_list(kept.bytes(), *kept.attachments());
  Writer listed;
  listed.append(bytes.data(), bytes.size());
  std::shared_ptr<Actor> actor = spawn_counted(table, options, listed);
  detail::wait(*detail::ping(actor->get()).release(), 0);  // Its calls report a failure.
  return actor;
}

Call read_constructor_arguments(Reader& from) {
  if (!detail::decode_one<bool>(from)) return Call::read(from);
  ObjectBytes object = detail::open_object_now(detail::decode_one<AnyObject>(from).handle(), kObjectPatience);
  Reader arguments(object.bytes.subspan(sizeof(bool)), from.attachments());
  return Call::read(arguments);
}

}  // namespace troupe::python
