-- The version of all of Holdfast. CMake reads it here, because a rock is built without CMake.
return "0.7.0"
