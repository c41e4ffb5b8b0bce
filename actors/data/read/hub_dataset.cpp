#include "actors/data/read/hub_dataset.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <map>

#include "actors/data/bridge/python_worker.h"
#include "actors/support/checked.h"
#include "core/os/files.h"

namespace troupe::data {
namespace {

constexpr std::string_view kHubPrefix = "hf://datasets/";

bool is_hub_name(const std::string& name) {
  auto is_allowed = [](unsigned char one) {
    return std::isalnum(one) != 0 || one == '-' || one == '_' || one == '.' || one == '/';
  };
  return std::ranges::count(name, '/') == 1 && std::isalnum(static_cast<unsigned char>(name[0])) != 0 &&
         !name.ends_with('/') && std::ranges::all_of(name, is_allowed);
}

bool looks_local(const std::filesystem::path& path) {
  std::error_code unreadable;
  return std::filesystem::exists(path.parent_path(), unreadable) || !data_extension(path).empty();
}

}  // namespace

std::optional<HubDataset> HubDataset::find(const std::string& place) {
  bool is_url = place.starts_with(kHubPrefix);
  std::string name = place.substr(is_url ? kHubPrefix.size() : 0);
  std::string revision, inner_path;
  // A revision such as refs/convert/parquet has slashes of its own.
  if (std::size_t end = name.find('/', name.find('/') + 1);
      is_url && end != name.npos && name.find("@refs/") == name.npos) {
    inner_path = name.substr(end + 1);
    name.resize(end);
  }
  if (std::size_t at = name.find('@'); at != name.npos) {
    revision = name.substr(at + 1);
    name.resize(at);
  }
  if (place.starts_with("hf://") && !(is_url && is_hub_name(name)))
    throw_invalid(
        "a dataset on the Hub must be named hf://datasets/OWNER/NAME, with an optional @REVISION and /PATH, "
        "got {}",
        place);
  if (!is_url && (!is_hub_name(name) || looks_local(name))) return std::nullopt;
  try {
    return HubDataset(name, revision, inner_path);
  } catch (const Failure& failure) {
    if (is_url || failure.error().kind == ErrorKind::cancelled) throw;
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("no input files found at {}, and {}", place, failure.error().message)));
  }
}

HubDataset::HubDataset(const std::string& name, const std::string& revision, const std::string& inner_path)
    : name_(name) {
  PythonReply reply =
      PythonWorker::shared().call("list_hub_dataset", {{"name", name}, {"revision", revision}});
  commit_ = reply.fields.at("commit");
  listing_.path = name;
  if (reply.fields.contains("problem"))
    warning_ =
        fmt::format("data: warning: using the cached commit {} of {}, because the Hub cannot be reached: {}",
                    commit_, name, reply.fields["problem"].get<std::string>());
  for (const auto& [file, size] : reply.fields.at("files").get<std::map<std::string, std::uint64_t>>()) {
    if (!matches_path("**", file) || !selects_path(inner_path, file)) continue;
    listing_.names.emplace_back(file);
    listing_.sizes.push_back(size);
  }
  if (listing_.names.empty())
    throw_invalid("the dataset {} has no files{}{}", name, inner_path.empty() ? "" : " at ", inner_path);
  if (std::ranges::count(listing_.names, kCardFile) > 0)
    listing_.configs = parse_dataset_card(
        checked(read_file_part(download({kCardFile}).at(0), 0, kMaxCardBytes)), name + "/" + kCardFile);
}

std::vector<std::string> HubDataset::download(const RelativePaths& names) const {
  nlohmann::ordered_json request = {{"name", name_},
                                    {"revision", commit_},
                                    {"files", std::vector<std::string>(names.begin(), names.end())}};
  return PythonWorker::shared().call("download_hub_dataset", request).fields.at("paths");
}

}  // namespace troupe::data
