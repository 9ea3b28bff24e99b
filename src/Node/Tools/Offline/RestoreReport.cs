using System.Globalization;
using System.Text.Json.Serialization;
using RaftCluster.Node.Features.Backups;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>Prints what <c>raftcluster-node backup restore</c> has done, and what the operator must do next.</summary>
internal sealed class RestoreReport(BackupRestore restore, BackupChain chain, Restored restored)
{
    /// <summary>
    /// Warns about tables without a leader. Their rows are not in the log's history, so they come from one backup file,
    /// as they were when it was made, whatever revision is restored.
    /// </summary>
    public void WarnOfLeaderlessTables(TextWriter error)
    {
        foreach (var table in restored.Leaderless.Where(table => table.File is null))
        {
            error.WriteLine(
                $"raftcluster-node: {table.Name} has no leader and is empty: none of these backups has rows of it"
            );
        }

        foreach (var table in restored.Leaderless.Where(table => table.MayLackColumns))
        {
            error.WriteLine(
                $"raftcluster-node: {table.Name} has no leader, so its rows are from after that revision: if a column "
                    + "was dropped in between, later rows show null in it. Leave out the later files to avoid that"
            );
        }

        BackupRows.WarnIfLocal(chain.Backups[^1].Input, chain.Backups[^1].Header, error);

        // These are the placed tables whose rows were left out.
        foreach (var table in restored.PostponedTables)
        {
            error.WriteLine(
                $"raftcluster-node: {table} rejects requests until its rows are loaded: let the other nodes join, run "
                    + $"'raftctl table placement {table} --wait', and then "
                    + $"'raftctl backup load {chain.Backups[^1].Input.Name}'"
            );
        }
    }

    public void PrintJson(TextWriter output)
    {
        var (position, identity, raisedTo) = restored;
        var leaderless = restored.Leaderless.ToDictionary(
            table => table.Name,
            table => new LeaderlessOutput(table.Rows, table.File, table.MayLackRows, table.IsMissing)
        );
        var report = new RestoreOutput(
            Path.GetFullPath(restore.Data),
            identity.Node,
            identity.Cluster,
            identity.ClusterId,
            identity.Epoch,
            position.Revision,
            position.Index,
            position.Term,
            position.StateHash.ToString(),
            VerifiedBackup.TimeOf(position),
            leaderless.Count > 0 ? leaderless : null,
            raisedTo,
            restored.Site,
            restored.Access.Describe()
        );
        output.WriteLine(OfflineJson.Format(report, OfflineJson.Default.RestoreOutput));
    }

    /// <summary>Prints the result for people, with the commands that start the new cluster.</summary>
    public void PrintText(TextWriter output)
    {
        var (position, identity, raisedTo) = restored;
        var data = Path.GetFullPath(restore.Data);
        output.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"restored {data} to revision {position.Revision}, state hash {position.StateHash}"
            )
        );
        VerifiedBackup.PrintTime(output, position);
        VerifiedBackup.Print(output, restored.Leaderless);
        output.WriteLine(RevisionRaise.Describe(position.Revision, raisedTo));
        StartCommands.Print(output, data, identity);
        if (restored.Subscriptions > 0)
        {
            output.WriteLine("Its subscriptions are paused: 'raftctl subscription list' shows them.");
        }

        if (restored.Site is { } site)
        {
            output.WriteLine(site.Describe());
        }
    }
}

/// <summary>The output of <c>backup restore --json</c>.</summary>
internal sealed record RestoreOutput(
    string Data,
    string Node,
    string Cluster,
    string ClusterId,
    int Epoch,
    long Revision,
    long Index,
    long Term,
    string StateHash,
    string? Time,
    Dictionary<string, LeaderlessOutput>? Leaderless,
    long RaisedTo,
    RestoredSite? Site,
    AccessOutput? Access
);

/// <summary>A table without a leader, and the backup that it comes from; null if none has its rows.</summary>
internal sealed record LeaderlessOutput(
    long Rows,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] string? File,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool MayLackRows,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool Missing
);
