// Reads a profile from the text of the AWS config and credentials files, and looks up settings in the
// environment and the profile. All functions are pure. Errors have the kind invalid_argument and never quote
// a line of a file, because it may hold a secret.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>
#include <string>

#include "core/base/error.h"

namespace troupe::s3 {

// Returns the value of an environment variable, or "" if it is not set.
using Variables = std::function<std::string(const char* name)>;

// Keys are in lowercase. An indented key is stored under its parent, as in "s3.addressing_style".
using Section = std::map<std::string, std::string>;

struct ProfileFile {
  std::string path;
  std::string bytes;  // Empty if the file does not exist.
};

struct Profile {
  std::string name = "default";
  std::string files;    // The paths of both files, for messages.
  Section config;       // The profile's section in the config file.
  Section credentials;  // The profile's section in the credentials file.
  Section services;     // The [services NAME] section that the profile refers to.

  // Returns the value in the credentials file, else the value in the config file, else "".
  std::string get(const std::string& key) const;
};

// Selects the profile that the environment names. Fails if a file is malformed, or if the named profile or
// its services section does not exist.
Result<Profile> parse_profile(const Variables& variable, const ProfileFile& config,
                              const ProfileFile& credentials);

struct Setting {
  std::string value;   // Empty if it is not set.
  std::string origin;  // For messages: "AWS_REGION" or "region in profile \"default\"".
};

// Returns the first variable in `names` that is set, else the profile's `key`.
Setting find_setting(const Variables& variable, std::initializer_list<const char*> names,
                     const Profile& profile, const std::string& key);

// Returns the error "ORIGIN must be ALLOWED, got "VALUE"". Do not use it for secrets.
Error invalid_setting(const Setting& setting, const std::string& allowed);

}  // namespace troupe::s3
