#include "actors/train/checkpoint/manifest.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "troupe/errors.h"

namespace troupe::train {
namespace {

using nlohmann::ordered_json;

constexpr const char* kFormat = "troupe checkpoint 1";

}  // namespace

std::vector<std::string> Manifest::blobs() const {
  std::vector<std::string> all;
  for (const StoredTensor& tensor : tensors)
    all.insert(all.end(), tensor.chunks.begin(), tensor.chunks.end());
  return all;
}

std::string Manifest::to_text() const {
  ordered_json all = {{"format", kFormat}, {"step", step},     {"position", position}, {"seed", seed},
                      {"digest", digest},  {"parent", parent}, {"loss", loss},         {"batch", batch}};
  ordered_json& list = all["tensors"] = ordered_json::array();
  for (const StoredTensor& one : tensors)
    list.push_back({{"name", one.name}, {"shape", one.shape}, {"chunks", one.chunks}});
  return all.dump(1, ' ', false, ordered_json::error_handler_t::replace);
}

Manifest Manifest::parse(const std::string& text) {
  try {
    auto all = ordered_json::parse(text);
    if (all.at("format") != kFormat)
      throw OtherVersion(Error(ErrorKind::invalid_argument,
                               fmt::format("unsupported checkpoint format {}; use the release of Troupe that "
                                           "wrote it, or a different checkpoint_dir()",
                                           all.at("format").dump())));
    Manifest out{all.at("step"), all.at("position"), all.at("seed"), all.at("digest"), all.at("parent"), {}};
    out.loss = all.value("loss", 0.0);
    out.batch = all.value("batch", 0U);
    for (const auto& one : all.at("tensors"))
      out.tensors.push_back({one.at("name"), one.at("shape"), one.at("chunks")});
    return out;
  } catch (const ordered_json::exception& error) {
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("invalid checkpoint manifest: {}", error.what())));
  }
}

}  // namespace troupe::train
