#include "core/s3/profile.h"

#include <fmt/core.h>

#include <sstream>

#include "core/s3/values.h"
#include "core/text/encoding.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

using Sections = std::map<std::string, Section>;

std::string key_name(std::string_view text) { return text::lowercase(text::trim(text)); }

// Removes quotes and repeated spaces: `profile  "a b"` becomes `profile a b`.
std::string section_name(std::string_view header) {
  auto words = split_command(header);
  if (!words) return std::string(header);
  std::string name;
  for (const std::string& word : *words) {
    if (!name.empty()) name += ' ';
    name += word;
  }
  return name;
}

Result<Sections> parse_sections(const ProfileFile& file) {
  Sections sections;
  Section* section = nullptr;
  std::string parent;  // The last key that was not indented.
  std::size_t parent_indent = 0;
  Result<std::string> content = text::try_to_utf8(file.bytes, file.path);
  if (!content) return content.error();
  std::istringstream lines(*content);
  int number = 0;
  for (std::string raw; std::getline(lines, raw);) {
    ++number;
    std::string_view line = text::trim(raw);
    if (line.empty() || line.front() == '#' || line.front() == ';') continue;
    std::size_t indent = raw.find_first_not_of(" \t");
    bool is_nested = section != nullptr && !parent.empty() && indent > parent_indent;
    std::size_t separator = line.find_first_of("=:");
    bool is_pair = section != nullptr && separator != std::string_view::npos && separator > 0;
    if (is_nested && !section->at(parent).empty()) {
      section->at(parent) += '\n';
      section->at(parent) += line;
    } else if (line.front() == '[' && line.find(']') != std::string_view::npos) {
      section = &sections[section_name(line.substr(1, line.find(']') - 1))];
      parent.clear();
    } else if (!is_pair) {
      return Error(
          ErrorKind::invalid_argument,
          fmt::format("{}, line {}: expected [SECTION], or KEY = VALUE below a section", file.path, number));
    } else if (is_nested) {
      (*section)[parent + "." + key_name(line.substr(0, separator))] = text::trim(line.substr(separator + 1));
    } else {
      parent = key_name(line.substr(0, separator));
      parent_indent = indent;
      (*section)[parent] = text::trim(line.substr(separator + 1));
    }
  }
  return sections;
}

// Returns whether the section exists.
bool copy_section(const Sections& sections, const std::string& name, Section& to) {
  auto found = sections.find(name);
  if (found == sections.end()) return false;
  to = found->second;
  return true;
}

// A key that is indented by mistake becomes part of the value above it, and a message about that value would
// then reveal the key's secret.
Result<void> check_single_lines(const Section& section, const std::string& path) {
  for (const auto& [key, value] : section) {
    if (key == "credential_process" || value.find('\n') == std::string::npos) continue;
    return Error(ErrorKind::invalid_argument,
                 fmt::format("{} in {} must be one line, but the line after it is indented", key, path));
  }
  return {};
}

}  // namespace

std::string Profile::get(const std::string& key) const {
  for (const Section* section : {&credentials, &config})
    if (auto found = section->find(key); found != section->end()) return found->second;
  return {};
}

Result<Profile> parse_profile(const Variables& variable, const ProfileFile& config,
                              const ProfileFile& credentials) {
  auto in_config = parse_sections(config);
  if (!in_config) return in_config.error();
  auto in_credentials = parse_sections(credentials);
  if (!in_credentials) return in_credentials.error();

  Profile profile;
  profile.files = config.path + " or " + credentials.path;
  Setting named = find_setting(variable, {"AWS_DEFAULT_PROFILE", "AWS_PROFILE"}, {}, "");
  if (!named.value.empty()) profile.name = named.value;
  bool is_default = profile.name == "default";
  if (is_default) copy_section(*in_config, "default", profile.config);
  bool has_config = copy_section(*in_config, "profile " + profile.name, profile.config);
  bool has_credentials = copy_section(*in_credentials, profile.name, profile.credentials);
  if (!is_default && !has_config && !has_credentials)
    return invalid_setting(named,
                           fmt::format("the name of a [profile NAME] section in {} or a [NAME] section in {}",
                                       config.path, credentials.path));
  if (auto checked = check_single_lines(profile.config, config.path); !checked) return checked.error();
  if (auto checked = check_single_lines(profile.credentials, credentials.path); !checked)
    return checked.error();
  Setting services = find_setting(variable, {}, profile, "services");
  if (!services.value.empty() && !copy_section(*in_config, "services " + services.value, profile.services))
    return invalid_setting(services, "the name of a [services NAME] section in " + config.path);
  return profile;
}

Setting find_setting(const Variables& variable, std::initializer_list<const char*> names,
                     const Profile& profile, const std::string& key) {
  for (const char* name : names)
    if (std::string value = variable(name); !value.empty()) return {value, name};
  return {profile.get(key), fmt::format("{} in profile \"{}\"", key, profile.name)};
}

Error invalid_setting(const Setting& setting, const std::string& allowed) {
  return {ErrorKind::invalid_argument,
          fmt::format("{} must be {}, got \"{}\"", setting.origin, allowed, setting.value)};
}

}  // namespace troupe::s3
