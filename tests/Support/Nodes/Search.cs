using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests;

/// <summary>
/// A search for faults that goes on after a finding. It has a fixed number of steps, unless <c>RAFT_TEST_TIME</c>
/// gives it a duration.
/// </summary>
internal sealed partial class Search
{
    private readonly Stopwatch _elapsed = Stopwatch.StartNew();
    private readonly Dictionary<string, string> _findings = [];

    public static int Seed => (int)(Seeds.Seed % int.MaxValue);

    /// <summary>Null for a quick search.</summary>
    public TimeSpan? Time { get; } = ReadDuration();

    public bool HasTimeLeft =>
        _elapsed.Elapsed < Time && !TestContext.Current.CancellationToken.IsCancellationRequested;

    /// <summary>Records a finding, unless an earlier one's cause differs only in numbers.</summary>
    public void Report(string cause, Func<string> details)
    {
        var kind = Digits().Replace(cause, "");
        if (!_findings.ContainsKey(kind))
        {
            Print(_findings[kind] = $"FOUND {details()}");
        }
    }

    /// <summary>A long search prints at once, because the runner shows a test's output only at its end.</summary>
    public void Print(string line)
    {
        if (Time is not null)
        {
            using var output = Console.OpenStandardOutput();
            output.Write(Encoding.UTF8.GetBytes($"{_elapsed.Elapsed:hh\\:mm\\:ss} {line}\n"));
        }
    }

    public void AssertNothingFound() => Assert.True(_findings.Count == 0, string.Join("\n\n", _findings.Values));

    private static TimeSpan? ReadDuration()
    {
        if (Environment.GetEnvironmentVariable("RAFT_TEST_TIME") is not { Length: > 0 } text)
        {
            return null;
        }

        Assert.True(Duration.TryParse(text, out var time), $"RAFT_TEST_TIME must be like 10m or 1h, but is '{text}'");
        return time;
    }

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();
}
