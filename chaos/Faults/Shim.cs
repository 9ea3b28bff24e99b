namespace RaftCluster.Chaos.Faults;

/// <summary>Provides the C libraries that are preloaded into nodes.</summary>
internal static class Shim
{
    /// <summary>Unpacks a library that the packaged program carries, or compiles it from embedded sources.</summary>
    /// <param name="folder">Where it goes.</param>
    /// <param name="names">The names of its sources, without <c>.c</c>. The library is named after the first.</param>
    /// <returns>The library's path.</returns>
    /// <exception cref="HarnessException">There is no C compiler, or this is no Linux.</exception>
    public static async Task<string> BuildAsync(string folder, params string[] names)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new HarnessException("preloading a library needs Linux");
        }

        var library = Path.Combine(folder, $"{names[0]}.so");
        if (Installation.IsPackaged)
        {
            await UnpackAsync(library);
            return library;
        }

        var sources = names.Select(name => Path.Combine(folder, $"{name}.c")).ToList();
        await Task.WhenAll(sources.Select(UnpackAsync));

        // Optimized, so that a function that forwards a lookup leaves no stack frame between the caller and the real
        // function. The project file has the same options.
        await Tool.RunAsync("gcc", ["-shared", "-fPIC", "-O2", "-pthread", "-o", library, .. sources, "-ldl"]);
        return library;
    }

    /// <summary>The variables that preload a library. <c>LD_PRELOAD</c> alone would split a path at spaces.</summary>
    public static Dictionary<string, string> EnvironmentOf(string library) =>
        new()
        {
            ["LD_PRELOAD"] = Path.GetFileName(library),
            ["LD_LIBRARY_PATH"] =
                $"{Path.GetDirectoryName(library)}:{Environment.GetEnvironmentVariable("LD_LIBRARY_PATH")}".TrimEnd(
                    ':'
                ),
        };

    /// <summary>Tries the nodes' library, because the loader only warns where it can't preload one.</summary>
    /// <param name="folder">A scratch folder, which is created and removed.</param>
    /// <returns>Why it can't be loaded; null if it can.</returns>
    public static async Task<string?> WhyNotAsync(string folder)
    {
        Directory.CreateDirectory(folder);
        try
        {
            var library = await NodeShim.BuildAsync(folder);
            var variables = EnvironmentOf(library).Select(each => $"{each.Key}={each.Value}");
            var maps = await Tool.ReadAsync("/usr/bin/env", [.. variables, "/bin/cat", "/proc/self/maps"]);
            return maps.Split('\n')
                .Any(line =>
                    line.Contains(" r-x", StringComparison.Ordinal)
                    && Path.GetFileName(line) == Path.GetFileName(library)
                )
                ? null
                : $"no library can be loaded from {Path.GetDirectoryName(folder)}: it is mounted noexec, or has ':' "
                    + "or ';' in its path; choose another --folder";
        }
        catch (HarnessException unable)
        {
            return unable.Message;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private static async Task UnpackAsync(string path)
    {
        await using var resource = typeof(Shim).Assembly.GetManifestResourceStream(Path.GetFileName(path))!;
        await using var file = File.Create(path);
        await resource.CopyToAsync(file);
    }
}
