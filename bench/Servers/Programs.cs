using System.Diagnostics;

namespace RaftCluster.Bench.Servers;

/// <summary>Finds and runs programs that are installed on this machine.</summary>
internal static class Programs
{
    /// <summary>Whether there is one.</summary>
    /// <param name="program">A path, or a name that is looked for on <c>PATH</c>.</param>
    public static bool IsThere(string program) =>
        program.Contains(Path.DirectorySeparatorChar, StringComparison.Ordinal)
            ? File.Exists(program)
            : (Environment.GetEnvironmentVariable("PATH") ?? "")
                .Split(Path.PathSeparator)
                .Any(folder => folder.Length > 0 && File.Exists(Path.Combine(folder, program)));

    /// <summary>Runs one to its end, and shows only its errors.</summary>
    /// <exception cref="IOException">It has failed.</exception>
    public static async Task RunAsync(ProcessStartInfo start)
    {
        start.RedirectStandardOutput = true;
        using var process = Process.Start(start)!;
        _ = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            throw new IOException($"'{start.FileName} {string.Join(' ', start.ArgumentList)}' has failed");
        }
    }
}
