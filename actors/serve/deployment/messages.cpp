#include "actors/serve/deployment/messages.h"

#include <nlohmann/json.hpp>

#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using nlohmann::json;

// These list each stored field with its key.
void visit_fields(VersionShare& self, const auto& visit) {
  visit("record", self.record);
  visit("number", self.number);
  visit("percent", self.percent);
  visit("format", self.format);
  visit("file", self.file);
}

void visit_fields(LoraAdapter& self, const auto& visit) {
  visit("name", self.name);
  visit("record", self.record);
  visit("file", self.file);
}

void visit_fields(EngineOptions& self, const auto& visit) {
  visit("name", self.name);
  visit("executable", self.executable);
  visit("command", self.command);
  visit("args", self.args);
  visit("health", self.health);
  visit("model_name", self.model_name);
  visit("context_length", self.context_length);
  visit("stream_usage", self.stream_usage);
  visit("adapters", self.adapters);
  visit("routes", self.routes);
}

void visit_fields(FilterOptions& self, const auto& visit) {
  visit("judge", self.judge);
  visit("blocks", self.blocks);
  visit("checks_input", self.checks_input);
  visit("checks_output", self.checks_output);
  visit("labels", self.labels);
  visit("allow", self.allow);
  visit("threshold", self.threshold);
  visit("window", self.window);
  visit("interval", self.interval);
}

void visit_fields(Deployment& self, const auto& visit) {
  visit("name", self.name);
  visit("versions", self.versions);
  visit("shadows", self.shadows);
  visit("replicas", self.replicas);
  visit("least", self.scaling.min);
  visit("most", self.scaling.max);
  visit("target", self.scaling.target);
  visit("window", self.scaling.window);
  visit("up", self.scaling.up);
  visit("down", self.scaling.down);
  visit("batch_rows", self.batch_rows);
  visit("batch_delay_us", self.batch_delay_us);
  visit("queue", self.queue);
  visit("timeout_ms", self.timeout_ms);
  visit("python", self.python);
  visit("cpus", self.cpus);
  visit("gpus", self.gpus);
  visit("memory", self.memory);
  visit("node", self.node);
  visit("revision", self.revision);
  visit("env", self.env);
  visit("requirements", self.requirements);
  visit("load_timeout_ms", self.load_timeout_ms);
  visit("warmup_timeout_ms", self.warmup_timeout_ms);
  visit("hang_timeout_ms", self.hang_timeout_ms);
  visit("stream_timeout_ms", self.stream_timeout_ms);
  visit("warms_up", self.warms_up);
  visit("warmup_blobs", self.warmup_blobs);
  visit("replay", self.replay);
  visit("rolls_back", self.rollback.is_enabled);
  visit("rollback_increase", self.rollback.increase);
  visit("rollback_min_errors", self.rollback.min_errors);
  visit("rollback_window_ms", self.rollback.window_ms);
  visit("engine", self.engine);
  visit("filter", self.filter);
  visit("max_concurrency", self.max_concurrency);
  visit("verifies_batches", self.verifies_batches);
  visit("file", self.file);
  visit("ignore", self.ignore);
  visit("text_options", self.text_options);
  visit("models", self.models);
  visit("route_prefix", self.route_prefix);
  visit("members", self.members);
  visit("retries", self.retries);
  visit("derived_replicas", self.derived_replicas);
  visit("has_derived_batching", self.has_derived_batching);
  visit("has_chosen_gpus", self.has_chosen_gpus);
}

void visit_fields(GatewayOptions& self, const auto& visit) {
  visit("host", self.host);
  visit("port", self.port);
  visit("key", self.keys.text);
  visit("key_file", self.keys.file);
  visit("key_owner", self.keys.owner);
  visit("grpc_port", self.grpc_port);
  visit("cors_origins", self.cors_origins);
  visit("certificate", self.certificate);
  visit("certificate_key", self.certificate_key);
  visit("access_log", self.access_log);
  visit("is_movable", self.is_movable);
}

template <class T>
concept HasFields = requires(T& value) { visit_fields(value, [](const char*, auto&) {}); };

template <class T>
json write_field(T& value) {
  json out;
  if constexpr (HasFields<T>) {
    visit_fields(value, [&](const char* key, auto& field) { out[key] = write_field(field); });
  } else if constexpr (requires { requires HasFields<typename T::value_type>; }) {
    out = json::array();
    for (auto& item : value) out.push_back(write_field(item));
  } else if constexpr (requires { value.has_value(); }) {
    if (value) out = *value;
  } else {
    out = value;
  }
  return out;
}

// A field that the JSON lacks keeps its value.
template <class T>
void read_field(const json& from, T& value) {
  if constexpr (HasFields<T>) {
    visit_fields(value, [&](const char* key, auto& field) {
      if (auto found = from.find(key); found != from.end()) read_field(*found, field);
    });
  } else if constexpr (requires { requires HasFields<typename T::value_type>; }) {
    value.clear();
    for (const json& item : from) read_field(item, value.emplace_back());
  } else if constexpr (requires { value.has_value(); }) {
    if (!from.is_null()) from.get_to(value.emplace());
  } else {
    from.get_to(value);
  }
}

json parse_message(const std::string& text) {
  json out = json::parse(text, nullptr, false);
  if (!out.is_object()) throw_failure(Error(ErrorKind::mismatch, "cannot parse the serving configuration"));
  return out;
}

}  // namespace

bool Deployment::is_served_like(const Deployment& other) const {
  Deployment here = *this;
  here.versions = other.versions;
  here.shadows = other.shadows;
  here.replicas = other.replicas;
  here.scaling = other.scaling;
  here.replay = other.replay;
  here.rollback = other.rollback;
  here.file = other.file;
  here.models = other.models;
  here.derived_replicas = other.derived_replicas;
  here.has_derived_batching = other.has_derived_batching;
  here.has_chosen_gpus = other.has_chosen_gpus;
  return here == other;
}

std::vector<std::string> Deployment::aliases() const {
  std::vector<std::string> out = models;
  for (const LoraAdapter& adapter : engine.adapters) out.push_back(adapter.name);
  return out;
}

std::string to_text(Deployment& message) { return text::dump_json(write_field(message)); }
std::string to_text(GatewayOptions& message) { return text::dump_json(write_field(message)); }

void from_text(const std::string& text, Deployment& message) {
  message = {};
  message.revision = 1;
  read_field(parse_message(text), message);
}

void from_text(const std::string& text, GatewayOptions& message) { read_field(parse_message(text), message); }

}  // namespace troupe::serve
