using System.Globalization;
using System.Text.Json.Serialization;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>Prints what each surviving data folder contains, for the <c>recover</c> command.</summary>
internal static class RecoveryReport
{
    /// <summary>Prints the report for people.</summary>
    public static void Write(TextWriter output, Recovery recovery)
    {
        foreach (var folder in recovery.Folders)
        {
            var isChosen = IsChosen(recovery, folder);
            output.WriteLine($"folder     {folder.Path}{(isChosen ? "   <- the newest that can be used" : "")}");
            if (folder.Identity is { } identity)
            {
                output.WriteLine(
                    $"node       {identity.Node} of cluster {identity.Cluster}, {identity.ClusterId}, "
                        + $"epoch {identity.Epoch}"
                );
            }

            if (folder.Members is { } members)
            {
                output.WriteLine($"members    {members}");
            }

            // A folder without any log entry or term has no log to report.
            if (!folder.IsLogMissing && (folder.Last.Index > 0 || folder.Term > 0))
            {
                output.WriteLine(
                    $"log        ends at entry {folder.Last.Index} of term {folder.Last.Term}; "
                        + $"the node was in term {folder.Term}"
                );
            }

            if (folder.Rows is { Position: var position } rows)
            {
                output.WriteLine(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"rows       up to entry {position.Index}, revision {position.Revision}, "
                            + $"state hash {position.StateHash}"
                    )
                );
                if (rows.Tables.Length > 0)
                {
                    output.WriteLine(
                        $"           {string.Join(", ", rows.Tables.Select(table => $"{table.Name} {table.Rows}"))}"
                    );
                }

                if (folder.Last.Index > position.Index)
                {
                    output.WriteLine(
                        $"           {folder.Last.Index - position.Index} more entries are in the log, "
                            + $"and are applied at the next start"
                    );
                }
            }

            if (recovery.Replicas?.MergedRows.TryGetValue(folder, out var merged) == true)
            {
                output.WriteLine($"leaderless {merged} of its rows are new to the chosen directory, and are merged");
            }

            foreach (var damage in folder.Damage)
            {
                output.WriteLine($"DAMAGED    {damage}");
            }

            foreach (var problem in folder.Problems)
            {
                output.WriteLine($"UNUSABLE   {problem}");
            }

            output.WriteLine();
        }

        if (recovery.Trial is { ReplacesRows: true } trial)
        {
            string[] logs = recovery.Folders.All(static folder => folder.IsLogMissing) ? [] : ["the logs"];
            var sources = string.Join(", ", logs.Concat(trial.BeganWith));
            output.WriteLine($"new rows   up to revision {trial.Revision}, from {sources}");
            foreach (var entry in trial.Skipped)
            {
                output.WriteLine($"LEFT OUT   entry {entry.Index} of term {entry.Term}: {entry.Content}");
                output.WriteLine(
                    $"           revisions kept in its place: {entry.Revisions}"
                        + $"{(entry.IsEstimated ? " (estimated)" : "")}; "
                        + $"{entry.LaterFailures} later transactions fail"
                );
            }

            output.WriteLine();
        }
    }

    /// <summary>Returns the report for the JSON output.</summary>
    public static FolderOutput[] Describe(Recovery recovery) =>
        [
            .. recovery.Folders.Select(folder => new FolderOutput(
                folder.Path,
                Newest: IsChosen(recovery, folder),
                Usable: folder.IsUsable,
                folder.Identity?.Node,
                folder.Identity?.ClusterId,
                folder.Identity?.Epoch ?? 0,
                CurrentTerm: folder.Term,
                LastIndex: folder.Last.Index,
                LastTerm: folder.Last.Term,
                Rows: folder.Rows is { Position: var at }
                    ? new PositionOutput(at.Revision, at.Index, at.Term, at.StateHash.ToString())
                    : null,
                Faults: [.. folder.Damage, .. folder.Problems]
            )),
        ];

    /// <summary>
    /// Whether a folder is the one to recover from: the newest usable one. If the history of another folder diverges
    /// from it, none is chosen, because only the operator can decide between two histories.
    /// </summary>
    private static bool IsChosen(Recovery recovery, SurvivingFolder folder) =>
        folder == recovery.Newest && recovery.Diverged is [];
}

/// <summary>The output of <c>recover --json</c>.</summary>
internal sealed record RecoverOutput(
    bool Done,
    long? RaisedTo,
    FolderOutput[] Folders,
    RestoredSite? Site,
    List<SkippedEntry> Skipped,
    AccessOutput? Access
);

/// <summary>The file <c>recovery.json</c>, which tells operators later what a recovery found and chose.</summary>
internal sealed record RecoveryNote(
    DateTimeOffset RecoveredAt,
    string Product,
    string ClusterId,
    int Epoch,
    string Chosen,
    FolderOutput[] Folders,
    List<SkippedEntry> Skipped
);

internal sealed record FolderOutput(
    string Folder,
    bool Newest,
    bool Usable,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? Node,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? ClusterId,
    int Epoch,
    long CurrentTerm,
    long LastIndex,
    long LastTerm,
    PositionOutput? Rows,
    string[] Faults
);

internal sealed record PositionOutput(long Revision, long Index, long Term, string StateHash);
