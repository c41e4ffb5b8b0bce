// The settings of a deployment whose replicas are inference servers. Plain data; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::serve {

// The format of a ModelChoice that an engine serves.
inline constexpr std::string_view kEngineFormat = "engine";

struct LoraAdapter {
  std::string name;    // Clients pass it as the model.
  std::string record;  // Its version in the registry.
  std::string file;    // A GGUF file, or the directory with adapter_config.json.
  bool operator==(const LoraAdapter&) const = default;
};

struct EngineOptions {
  std::string name;        // A preset. If it is empty, each node chooses among the installed engines.
  std::string executable;  // Replaces the search for the preset's program.
  std::vector<std::string> command;  // Replaces the preset.
  std::vector<std::string> args;     // They are appended to the command.
  std::string health = "/health";
  std::string model_name;  // The name under which a command serves the model (default: the deployment's).
  std::uint32_t context_length = 0;  // The tokens of one request. 0 selects the preset's default.
  bool stream_usage = true;          // The engine is asked for token counts at the end of each stream.
  std::vector<LoraAdapter> adapters;
  std::vector<std::string> routes;  // Further paths that clients may reach.

  bool has_adapter(std::string_view adapter) const {
    for (const LoraAdapter& known : adapters)
      if (known.name == adapter) return true;
    return false;
  }
  bool operator==(const EngineOptions&) const = default;
};

}  // namespace troupe::serve
