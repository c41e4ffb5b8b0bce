#include "actors/serve/deployment/messages.h"

#include <nlohmann/json.hpp>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using nlohmann::json;

json to_json(const std::vector<VersionShare>& shares) {
  json out = json::array();
  for (const auto& one : shares)
    out.push_back({{"record", one.record},
                   {"number", one.number},
                   {"percent", one.percent},
                   {"format", one.format},
                   {"file", one.file}});
  return out;
}

// A field that the JSON lacks keeps its value.
template <class T>
void read(const json& from, const char* key, T& to) {
  if (auto found = from.find(key); found != from.end()) found->get_to(to);
}

void read(const json& from, const char* key, std::vector<VersionShare>& to) {
  to.clear();
  for (const json& one : from.value(key, json::array())) {
    VersionShare& share = to.emplace_back();
    read(one, "record", share.record);
    read(one, "number", share.number);
    read(one, "percent", share.percent);
    read(one, "format", share.format);
    read(one, "file", share.file);
  }
}

json to_json(const EngineOptions& engine) {
  json adapters = json::array();
  for (const LoraAdapter& adapter : engine.adapters)
    adapters.push_back({{"name", adapter.name}, {"record", adapter.record}, {"file", adapter.file}});
  return {{"name", engine.name},
          {"executable", engine.executable},
          {"command", engine.command},
          {"args", engine.args},
          {"health", engine.health},
          {"model_name", engine.model_name},
          {"context_length", engine.context_length},
          {"stream_usage", engine.stream_usage},
          {"adapters", adapters}};
}

void read(const json& all, const char* key, EngineOptions& to) {
  const json from = all.value(key, json::object());
  to = {};
  read(from, "name", to.name);
  read(from, "executable", to.executable);
  read(from, "command", to.command);
  read(from, "args", to.args);
  read(from, "health", to.health);
  read(from, "model_name", to.model_name);
  read(from, "context_length", to.context_length);
  read(from, "stream_usage", to.stream_usage);
  for (const json& adapter : from.value("adapters", json::array()))
    to.adapters.push_back(
        {adapter.value("name", ""), adapter.value("record", ""), adapter.value("file", "")});
}

json parse(const std::string& text) {
  json out = json::parse(text, nullptr, false);
  if (!out.is_object()) throw_failure(Error(ErrorKind::mismatch, "cannot parse the serving configuration"));
  return out;
}

std::string dump_message(const json& all) { return all.dump(-1, ' ', false, json::error_handler_t::replace); }

}  // namespace

bool Deployment::is_served_like(const Deployment& other) const {
  Deployment here = *this;
  here.versions = other.versions;
  here.shadows = other.shadows;
  here.replicas = other.replicas;
  here.scaling = other.scaling;
  here.replay = other.replay;
  here.rollback = other.rollback;
  return here == other;
}

std::string Deployment::to_text() const {
  json all = {{"name", name},
              {"versions", to_json(versions)},
              {"shadows", to_json(shadows)},
              {"replicas", replicas},
              {"least", scaling.min},
              {"most", scaling.max},
              {"target", scaling.target},
              {"window", scaling.window},
              {"up", scaling.up},
              {"down", scaling.down},
              {"batch_rows", batch_rows},
              {"batch_delay_us", batch_delay_us},
              {"queue", queue},
              {"timeout_ms", timeout_ms},
              {"python", python},
              {"cpus", cpus},
              {"gpus", gpus},
              {"memory", memory},
              {"node", node},
              {"revision", revision},
              {"env", env},
              {"requirements", requirements},
              {"load_timeout_ms", load_timeout_ms},
              {"warmup_timeout_ms", warmup_timeout_ms},
              {"hang_timeout_ms", hang_timeout_ms},
              {"stream_timeout_ms", stream_timeout_ms},
              {"warms_up", warms_up},
              {"warmup_blobs", warmup_blobs},
              {"replay", replay},
              {"rolls_back", rollback.is_enabled},
              {"rollback_increase", rollback.increase},
              {"rollback_min_errors", rollback.min_errors},
              {"rollback_window_ms", rollback.window_ms},
              {"engine", to_json(engine)},
              {"max_concurrency", max_concurrency}};
  return dump_message(all);
}

void Deployment::from_text(const std::string& text) {
  json all = parse(text);
  read(all, "name", name);
  read(all, "versions", versions);
  read(all, "shadows", shadows);
  read(all, "replicas", replicas);
  read(all, "least", scaling.min);
  read(all, "most", scaling.max);
  read(all, "target", scaling.target);
  read(all, "window", scaling.window);
  read(all, "up", scaling.up);
  read(all, "down", scaling.down);
  read(all, "batch_rows", batch_rows);
  read(all, "batch_delay_us", batch_delay_us);
  read(all, "queue", queue);
  read(all, "timeout_ms", timeout_ms);
  read(all, "python", python);
  read(all, "cpus", cpus);
  read(all, "gpus", gpus);
  read(all, "memory", memory);
  read(all, "node", node);
  revision = 1;
  read(all, "revision", revision);
  read(all, "env", env);
  read(all, "requirements", requirements);
  read(all, "load_timeout_ms", load_timeout_ms);
  read(all, "warmup_timeout_ms", warmup_timeout_ms);
  read(all, "hang_timeout_ms", hang_timeout_ms);
  read(all, "stream_timeout_ms", stream_timeout_ms);
  read(all, "warms_up", warms_up);
  read(all, "warmup_blobs", warmup_blobs);
  read(all, "replay", replay);
  read(all, "rolls_back", rollback.is_enabled);
  read(all, "rollback_increase", rollback.increase);
  read(all, "rollback_min_errors", rollback.min_errors);
  read(all, "rollback_window_ms", rollback.window_ms);
  read(all, "engine", engine);
  read(all, "max_concurrency", max_concurrency);
}

std::string GatewayOptions::to_text() const {
  return dump_message({{"host", host},
                       {"port", port},
                       {"key", keys.text},
                       {"key_file", keys.file},
                       {"key_owner", keys.owner},
                       {"grpc_port", grpc_port},
                       {"cors_origins", cors_origins},
                       {"certificate", certificate},
                       {"certificate_key", certificate_key},
                       {"access_log", access_log}});
}

void GatewayOptions::from_text(const std::string& text) {
  json all = parse(text);
  read(all, "host", host);
  read(all, "port", port);
  read(all, "key", keys.text);
  read(all, "key_file", keys.file);
  read(all, "key_owner", keys.owner);
  read(all, "grpc_port", grpc_port);
  read(all, "cors_origins", cors_origins);
  read(all, "certificate", certificate);
  read(all, "certificate_key", certificate_key);
  read(all, "access_log", access_log);
}

}  // namespace troupe::serve
