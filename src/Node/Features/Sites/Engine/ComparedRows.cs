using System.Text.Json.Serialization;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The result of a <see cref="SiteComparison"/>: the periodic check in which a site reads another site's shared rows,
/// and repairs those that it lacks itself.
/// </summary>
/// <param name="Round">
/// The comparison's number, which is the same at both sites; 0 for the placeholder that is stored when tables are first
/// copied.
/// </param>
/// <param name="Ended">When it ended, in microseconds since 1970; 0 while it runs.</param>
/// <param name="Rows">The rows and tombstones that the other site has.</param>
/// <param name="Repaired">Those that were missing or outdated here, and are now repaired.</param>
/// <param name="Left">Those that still differ.</param>
internal sealed record ComparedRows(
    long Round,
    long Ended = 0,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] long Rows = 0,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] long Repaired = 0,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] long Left = 0
)
{
    /// <summary>The tables that one site shares with the other, and that were not compared; null for none.</summary>
    public SkippedTables? Skipped { get; init; }
}
