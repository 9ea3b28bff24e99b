using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>
/// The options <c>--raise-revision</c>, <c>--keep-revision</c> and <c>--skip-revisions</c>, which choose the revision
/// at which a restored or recovered cluster continues.
/// </summary>
internal sealed class RevisionOptions
{
    internal Option<bool> Raise { get; } =
        new("--raise-revision")
        {
            Description =
                "Bumps the revision above all revisions of the old cluster, and drops the history. Default: "
                + "when etcd's clients have used the cluster.",
        };

    internal Option<bool> Keep { get; } =
        new("--keep-revision")
        {
            Description = "Keeps the revision and the history, also when etcd's clients have used the cluster.",
        };

    /// <summary>Only <c>backup restore</c> has this option, and <c>recover</c> does not.</summary>
    internal Option<bool> Skip { get; } =
        new("--skip-revisions")
        {
            Description =
                "Bumps the revision above all revisions of the old cluster, so that no lost ETag matches, and "
                + "keeps the history.",
        };

    internal IEnumerable<string> ToArguments(ParseResult parsed) =>
        new[] { Raise, Keep, Skip }.Where(option => parsed.GetValue(option)).Select(static option => option.Name);
}
