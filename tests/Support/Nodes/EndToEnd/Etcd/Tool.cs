using System.Diagnostics;

namespace RaftCluster.Tests.EndToEnd.Etcd;

/// <summary>A program that others wrote, as it is installed.</summary>
internal static class Tool
{
    /// <summary>Where <c>.ci/etcd</c> unpacks etcd 3.5: Debian's own package may be older.</summary>
    public const string Etcd35 = "/opt/etcd35/usr/bin";

    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(2);

    /// <summary>A file beside the tests.</summary>
    public static string File(string name) => Path.Combine(Repository.Root, "tests/EndToEnd/Etcd/Programs", name);

    /// <summary>Skips the test where something is not installed.</summary>
    /// <param name="path">A file of it.</param>
    /// <param name="what">What it is, and how one gets it.</param>
    public static void Require(string path, string what) =>
        Assert.SkipUnless(System.IO.File.Exists(path), $"needs {what}");

    /// <summary>Runs a program to its end, which must be a good one.</summary>
    /// <returns>What it said.</returns>
    public static async Task<string> RunAsync(string program, IEnumerable<string> arguments, string? input = null)
    {
        using var process = Start(program, arguments);
        using var bound = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        bound.CancelAfter(_bound);
        var (said, wrong) = (
            process.StandardOutput.ReadToEndAsync(bound.Token),
            process.StandardError.ReadToEndAsync(bound.Token)
        );
        try
        {
            await process.StandardInput.WriteAsync(input);
            process.StandardInput.Close();
            await process.WaitForExitAsync(bound.Token);
            Assert.True(
                process.ExitCode == 0,
                $"{program} {string.Join(' ', arguments)}: {process.ExitCode}\n{await said}\n{await wrong}"
            );
            return await said;
        }
        finally
        {
            End(process);
        }
    }

    /// <summary>Runs a program that goes on until it is ended, and ends it when it has said something.</summary>
    /// <param name="program">The program.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="lines">How many lines it says.</param>
    /// <returns>The lines.</returns>
    public static async Task<string[]> HearAsync(string program, IEnumerable<string> arguments, int lines)
    {
        using var process = Start(program, arguments);
        using var bound = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        bound.CancelAfter(_bound);
        var wrong = process.StandardError.ReadToEndAsync(bound.Token);
        try
        {
            var heard = new string[lines];
            for (var at = 0; at < lines; at++)
            {
                heard[at] =
                    await process.StandardOutput.ReadLineAsync(bound.Token)
                    ?? throw new InvalidOperationException(
                        $"{program} {string.Join(' ', arguments)} ended: {await wrong}"
                    );
            }

            return heard;
        }
        finally
        {
            End(process);
        }
    }

    /// <summary>Starts a program whose input and outputs are the test's.</summary>
    public static Process Start(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["ETCDCTL_API"] = "3";
        return Process.Start(start)!;
    }

    /// <summary>Ends a program and what it started.</summary>
    private static void End(Process process)
    {
        if (!process.HasExited)
        {
            process.Kill(entireProcessTree: true);
        }
    }
}
