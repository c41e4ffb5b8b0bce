#include "actors/python/native/value.h"

#include "actors/python/native/outcome.h"
#include "core/base/log.h"
#include "core/tensor/tensor_codec.h"
#include "runtime/call/dynamic_classes.h"
#include "troupe/runtime.h"

namespace troupe::python {
namespace {

using codec_internal::read;
using codec_internal::write;
using detail::decode_one;

struct AnyClass {};

// The indexes of Part::what.
enum class PartKind : std::uint8_t { tensor, object, actor, outcome };

std::uint32_t read_count(Reader& from) {
  auto count = decode_one<std::uint32_t>(from);
  if (count > from.remaining()) throw DecodeError("a message is shorter than its values");
  return count;
}

void write_error(Writer& to, const Error& error) {
  write(to, std::tuple(error.kind, error.message, error.type, error.exception, error.backtrace,
                       error.cause != nullptr));
  if (error.cause) write_error(to, *error.cause);
}

Error read_error(Reader& from) {
  expect_stack();
  Error error;
  bool has_cause = false;
  std::tie(error.kind, error.message, error.type, error.exception, error.backtrace, has_cause) = decode_one<
      std::tuple<ErrorKind, std::string, std::string, std::string, std::vector<std::string>, bool>>(from);
  if (has_cause) error.because(read_error(from));
  return error;
}

void write_outcome(Writer& to, const Outcome& outcome) {
  expect_stack();
  write(to, outcome.id().first);
  write(to, outcome.id().second);
  write(to, outcome.origin());
  const Error* error = outcome.error();
  write(to, error != nullptr);
  if (error != nullptr)
    write_error(to, *error);
  else
    outcome.value().write(to);
}

std::shared_ptr<Outcome> read_outcome(Reader& from) {
  expect_stack();
  Outcome::Id id{decode_one<std::uint64_t>(from), decode_one<std::uint64_t>(from)};
  auto origin = decode_one<Origin>(from);
  if (decode_one<bool>(from)) return std::make_shared<Outcome>(read_error(from), origin, id);
  return std::make_shared<Outcome>(Value::read(from), origin, id);
}

void write_part(Writer& to, const Part& part) {
  if (const auto* tensor = std::get_if<Tensor>(&part.what))
    encode_tensor(to, *tensor);
  else if (const auto* object = std::get_if<AnyObject>(&part.what))
    write(to, *object);
  else if (const auto* actor = std::get_if<std::shared_ptr<Actor>>(&part.what))
    write(to, *actor ? Handle<AnyClass>((*actor)->get()) : Handle<AnyClass>());
  else
    write_outcome(to, *std::get<std::shared_ptr<Outcome>>(part.what));
}

Part read_part(Reader& from, PartKind kind) {
  switch (kind) {
    case PartKind::tensor: {
      Tensor tensor;
      decode_tensor(from, tensor);
      return {std::move(tensor)};
    }
    case PartKind::object:
      return {decode_one<AnyObject>(from)};
    case PartKind::actor: {
      auto handle = decode_one<Handle<AnyClass>>(from);
      return {handle ? std::make_shared<Actor>(handle.actor_ref()) : nullptr};
    }
    case PartKind::outcome:
      return {read_outcome(from)};
  }
  throw DecodeError("a value has an unknown kind of part");
}

PartKind part_kind_of(const TypedMethod& method, const ValueType& type) {
  switch (method.kind_of(type)) {
    case Kind::tensor:
      return PartKind::tensor;
    case Kind::object:
      return PartKind::object;
    case Kind::actor:
      return PartKind::actor;
    default:
      throw DecodeError(method.problem());
  }
}

bool has_type(Value::Tag tag) { return tag == Value::Tag::typed || tag == Value::Tag::object; }

}  // namespace

std::shared_ptr<Actor> spawn_counted(const ClassTable& table, const ActorOptions& options,
                                     const Writer& arguments) {
  try {
    return std::make_shared<Actor>(detail::spawn_ref(table, options, arguments));
  } catch (const Unavailable& failure) {
    if (!options.ends_with_handles()) throw;
    static std::atomic<bool> has_warned = false;
    if (!has_warned.exchange(true))
      log(Level::warning,
          "actors run until troupe.kill() or the end of this program, because their handles cannot be "
          "counted: " +
              failure.error().message);
    return std::make_shared<Actor>(
        detail::spawn_ref(table, ActorOptions(options).ends_with_handles(false), arguments));
  }
}

void expect_own_user(const Invocation& call) {
  if (call.is_foreign)
    throw ForeignException(
        Error(ErrorKind::unauthenticated, "a Python actor accepts pickled calls only from its own user"));
}

bool Value::is_all_stored() const {
  if (tag == Tag::array) return bytes.empty();
  return tag == Tag::stored && std::ranges::all_of(parts, [](const Part& part) {
           return std::holds_alternative<AnyObject>(part.what);
         });
}

void Value::write(Writer& to) const {
  if (is_for_cpp) {
    std::size_t written = 0;
    for (const Part& part : parts) {
      to.append(bytes.data() + written, part.offset - written);
      written = part.offset;
      write_part(to, part);
    }
    return to.append(bytes.data() + written, bytes.size() - written);
  }
  python::write(to, tag);
  if (tag == Tag::none) return;
  if (has_type(tag)) {
    python::write(to, method->text());
    python::write(to, type);
  }
  python::write(to, bytes);
  python::write(to, static_cast<std::uint32_t>(parts.size()));
  for (const Part& part : parts) {
    python::write(to, static_cast<PartKind>(part.what.index()));
    write_part(to, part);
  }
}

Value Value::read(Reader& from) {
  Value value;
  value.tag = decode_one<Tag>(from);
  if (value.tag == Tag::none) return value;
  if (value.tag > Tag::object) throw DecodeError("a value has an unknown tag");
  if (has_type(value.tag)) {
    value.method = TypedMethod::parse(decode_one<std::string>(from));
    value.type = decode_one<std::uint32_t>(from);
    if (value.type >= value.method->types.size()) throw DecodeError("a value has an unknown type");
  }
  python::read(from, value.bytes);
  for (std::uint32_t count = read_count(from); count > 0; --count)
    value.parts.push_back(read_part(from, decode_one<PartKind>(from)));
  return value;
}

Value Value::read_typed(Reader& from, std::shared_ptr<const TypedMethod> method, std::uint32_t type) {
  Value value{.tag = Tag::typed, .type = type};
  const std::byte* copied = from.position();
  auto copy_bytes = [&] {
    value.bytes.append(reinterpret_cast<const char*>(copied),
                       static_cast<std::size_t>(from.position() - copied));
  };
  auto take_part = [&](const ValueType& custom) {
    copy_bytes();
    value.parts.push_back(read_part(from, part_kind_of(*method, custom)));
    copied = from.position();
  };
  codec_internal::skip_value(*method, method->types[type], from, std::ref(take_part));
  copy_bytes();
  value.method = std::move(method);
  return value;
}

std::vector<std::shared_ptr<Outcome>> Call::pending() const {
  std::vector<std::shared_ptr<Outcome>> found;
  for (const Value& argument : arguments) {
    if (argument.tag != Value::Tag::reference) continue;
    if (const auto& outcome = std::get<std::shared_ptr<Outcome>>(argument.parts.at(0).what);
        !outcome->is_done())
      found.push_back(outcome);
  }
  return found;
}

void Call::write(Writer& to) const {
  python::write(to, returns);
  python::write(to, streams);
  python::write(to, has_backpressure);
  python::write(to, max_calls);
  python::write(to, joined);
  python::write(to, name);
  python::write(to, static_cast<std::uint32_t>(keywords.size()));
  for (const std::string& keyword : keywords) python::write(to, keyword);
  python::write(to, static_cast<std::uint32_t>(arguments.size()));
  for (const Value& argument : arguments) argument.write(to);
}

Call Call::read(Reader& from) {
  Call call;
  python::read(from, call.returns);
  python::read(from, call.streams);
  python::read(from, call.has_backpressure);
  python::read(from, call.max_calls);
  python::read(from, call.joined);
  python::read(from, call.name);
  call.keywords.resize(read_count(from));
  for (std::string& keyword : call.keywords) python::read(from, keyword);
  for (std::uint32_t count = read_count(from); count > 0; --count)
    call.arguments.push_back(Value::read(from));
  if (call.keywords.size() > call.arguments.size())
    throw DecodeError("a call has more keywords than arguments");
  return call;
}

Call Call::read_typed(Reader& from) {
  auto method = TypedMethod::parse(decode_one<std::string>(from));
  if (!method->problem().empty())
    throw DecodeError("a Python actor cannot serve " + method->name + "(): " + method->problem());
  Call call{.streams = method->streams, .name = method->name, .method = method};
  call.arguments.push_back(Value::read_typed(from, method, method->parameters));
  return call;
}

}  // namespace troupe::python
