// The description of a program's environment: its uploaded directory, Python packages and image. It consists
// of variables, so it reaches every process that the program starts. See docs/design/shipping.md.
#pragma once

namespace troupe {

// The blob that lists the uploaded directory, and the path that its copy has for this process.
inline constexpr const char* kUploadVariable = "TROUPE_UPLOAD_V1";
inline constexpr const char* kUploadPathVariable = "TROUPE_UPLOAD_PATH_V1";
// The requirements in the format of troupe_requirements.py, the interpreter for which they are installed, and
// the path that the virtual environment has for this process.
inline constexpr const char* kRequirementsVariable = "TROUPE_REQUIREMENTS_V1";
inline constexpr const char* kInterpreterVariable = "TROUPE_INTERPRETER_V1";
inline constexpr const char* kPackagesPathVariable = "TROUPE_PIP_ENVIRONMENT";
// The container image in which this process runs, and the job's working directory, which is mounted there.
inline constexpr const char* kImageVariable = "TROUPE_IMAGE_V1";
inline constexpr const char* kImageDirectoryVariable = "TROUPE_IMAGE_DIRECTORY_V1";

inline constexpr const char* kDescriptionVariables[] = {kUploadVariable,       kUploadPathVariable,
                                                        kRequirementsVariable, kInterpreterVariable,
                                                        kImageVariable,        kImageDirectoryVariable};

}  // namespace troupe
