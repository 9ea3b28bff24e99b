using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Architecture;

/// <summary>No exception and no error of a disk goes unseen in a node.</summary>
public sealed partial class BackgroundTaskLintTests
{
    // These fields keep a result for callers, who await it and so get its exception.
    private static readonly string[] _awaitedByCallers =
    [
        "_newest",
        "_lookup",
        "_usage",
        "_spare",
        "_attempt",
        "_lastSent",
        "_written",
        "_nextSurvey",
        "_ended",
        // The log shares a probe among all who wait for it, and never fails it.
        "_probe",
    ];

    [Fact]
    public void Tasks_that_nobody_awaits_start_through_their_owner() =>
        Assert.Empty(
            from source in SourcesIn("src/Node/", "src/Consensus/")
            where !source.Path.EndsWith("/BackgroundTasks.cs", StringComparison.Ordinal)
            from found in Unwatched().Matches(source.Code)
            where !_awaitedByCallers.Contains(found.Groups["field"].Value)
            select $"{source.Path}: {found.Value}"
        );

    [Theory]
    [InlineData("_ = SendAsync(batch);", true)]
    [InlineData("_ = Task.Run(Cut);", true)]
    [InlineData("_running = keeper.RunAsync(stop);", true)]
    [InlineData("_jobs[name] = Task.Run(job);", true)]
    [InlineData("async void Tick()", true)]
    [InlineData("_ = await SendAsync(batch);", false)]
    [InlineData("_ = _over.CancelAsync();", false)]
    [InlineData("_running = BackgroundTasks.RunAsync(name, how, _ => LoopAsync(), stop);", false)]
    public void Lint_knows_an_unwatched_task(string code, bool isUnwatched) =>
        Assert.Equal(isUnwatched, Unwatched().IsMatch(code));

    [Fact]
    public void Files_are_synced_by_the_call_that_reports_errors() =>
        Assert.Empty(
            from source in SourcesIn("src/Node/", "src/Consensus/", "src/StateMachine/", "src/Cli/")
            where source.Names("FlushToDisk") || source.Names("flushToDisk") || source.Code.Contains("Flush(true)")
            select source.Path
        );

    [Fact]
    public void Files_are_deleted_and_renamed_by_the_calls_that_retry_on_Windows() =>
        Assert.Empty(
            from source in SourcesIn("src/Node/", "src/Consensus/", "src/StateMachine/", "src/Cli/")
            where Unretried().IsMatch(source.Code)
            select source.Path
        );

    [GeneratedRegex(@"(?<!RetryWhileInUse\(\(\) =>\s+)\b(File|Directory)\.(Delete|Move)\b")]
    private static partial Regex Unretried();

    private static IEnumerable<SourceFile> SourcesIn(params string[] folders) =>
        Repository
            .Sources()
            .Where(source => folders.Any(folder => source.Path.StartsWith(folder, StringComparison.Ordinal)));

    [GeneratedRegex(
        """
            (?<![\w.])(?<field>_\w*)(\[[^\]]*\])?\s(\?\?)?=\s+(?!BackgroundTasks\.)
            (Task\.(Run|Delay|Factory)|[\w.]*(?<!Cancel)Async\()
            |\.ContinueWith\(|\basync\svoid\b
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Unwatched();
}
