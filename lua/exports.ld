/* The symbols that the C module exports. All others are local, so the linker binds the module's own calls, and a host's
 * function of the same name cannot replace them.
 *
 * This is a linker script and not a version script, because a rockspec can name libraries but no linker options. */
VERSION {
    { global: luaopen_*; local: *; };
}
