#include "runtime/call/class_table.h"

#include <fmt/core.h>

#include <map>

#include "core/codec/schema.h"
#include "core/codec/signature.h"
#include "runtime/call/dynamic_classes.h"

namespace troupe {
namespace {

std::map<std::string, const ClassTable*>& classes() {
  static std::map<std::string, const ClassTable*> known;
  return known;
}

}  // namespace

const MethodEntry* find_method(const ClassTable& table, std::uint16_t method) {
  std::size_t count = table.method_count;
  if (method < count) return &table.methods[method];
  if (method < kFirstBuiltIn || method > kPing) return nullptr;
  std::size_t from_end = kPing - method + 1u;
  return from_end <= count ? &table.methods[count - from_end] : nullptr;
}

Result<void> register_classes(std::span<const ClassTable* const> tables) {
  for (const ClassTable* table : tables) {
    auto [at, fresh] = classes().emplace(table->name, table);
    if (!fresh && at->second != table) {
      return Error(
          ErrorKind::already_exists,
          fmt::format("two actor classes are named \"{}\"; rename one in its troupe::actor description",
                      table->name));
    }
  }
  return {};
}

const ClassTable* find_class(const std::string& name) {
  auto at = classes().find(name);
  if (at != classes().end()) return at->second;
  return dynamic_classes() != nullptr ? &dynamic_classes()->table_for(name) : nullptr;
}

const Interfaces& shared_interfaces() {
  static const auto* all = [] {
    auto* made = new Interfaces;  // threads may outlive main
    for (const auto& [name, table] : classes()) {
      if (table->face != nullptr && table->face->interface != nullptr)
        made->push_back(table->face->interface->get());
    }
    return made;
  }();
  return *all;
}

const Interfaces& typed_interfaces() {
  static const auto* all = [] {
    auto* made = new Interfaces;  // Threads may outlive main.
    for (const auto& [name, table] : classes()) {
      ClassInterface& typed = made->emplace_back(ClassInterface{name, {}});
      for (const MethodEntry& method : std::span(table->methods, table->method_count)) {
        if (method.type == nullptr) break;
        MethodSignature& added = typed.methods.emplace_back(
            MethodSignature{std::string(method.name), codec_internal::format_signature(*method.type), ""});
        if (table->face == nullptr || table->face->interface == nullptr) continue;
        const MethodSignature& shared = table->face->interface->get().methods[typed.methods.size() - 1];
        if (!shared.can_evolve()) continue;
        // A signature covers the parameters and the result, so only their schemas tell which has changed.
        auto complete = [](const std::string& schema, codec_internal::Shape shape) {
          return !schema.empty() ? schema : codec_internal::SchemaBuilder().finish(shape, {});
        };
        added.takes_schema = complete(shared.takes_schema, method.type->parameters);
        added.gives_schema = complete(shared.gives_schema, method.type->result);
      }
    }
    return made;
  }();
  return *all;
}

std::string class_names() {
  std::string text;
  for (const auto& [name, table] : classes()) text += (text.empty() ? "" : ", ") + name;
  return text.empty() ? "none" : text;
}

}  // namespace troupe
