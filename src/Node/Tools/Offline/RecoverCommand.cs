using System.Globalization;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// <c>raftcluster-node recover</c>: starts a new cluster from a surviving data folder, when a majority of the nodes is
/// permanently lost.
/// </summary>
internal static class RecoverCommand
{
    public const string Skip = "--skip-entry";

    private const string Accept = "--i-accept-data-loss";
    private const string AcceptEmpty = "--accept-empty-tables";

    public const string Help = """
        raftcluster-node recover: turns a surviving data directory into a one-member cluster after permanent quorum loss

        Usage: raftcluster-node recover --data FOLDER[,FOLDER …] [--i-accept-data-loss]
                   [--skip-entry N[,N …]] [--accept-empty-tables] [--backups BACKUPS[,BACKUPS …]]
                   [--replace-site] [--json]

        Without --i-accept-data-loss it shows what each surviving data directory holds, and changes nothing.
        With it, the directory with the newest log becomes the only member of a new cluster, in the next epoch.
        ACKNOWLEDGED WRITES MAY BE LOST: those that only the lost nodes had on their disks. Their number is unknown.
        Where that directory is corrupt, entries and rows come from the others, and from what a rebuild quarantined.
        The rows of leaderless tables are merged from all directories. Only the chosen directory is changed.
        --skip-entry leaves out a log entry that no node can apply, and keeps all others. A node logs it as it exits.
        Its revisions remain, but are empty. N:COUNT specifies how many it had, if the later entries don't show that.
        --accept-empty-tables continues even if leaderless tables that were created after that entry would start empty.
        The new cluster keeps the history, and continues above all revisions of the old one. Overdue rows are deleted.
        Tokens, roles and issuers are disabled if the nodes' archive or another directory shows them as changed or gone.
        --backups names more archives or files. --identity, --insecure and the --s3- options are those of 'backup'.
        --replace-site resumes the links to other sites at the start. Without it they wait for 'raftctl site name'.
        Exit codes: 0 shown or done, 2 usage, 3 the directories can't be used, 5 disk error, 6 disk full.
        """;

    public static Task<int> RunAsync(string[] words, TextWriter output, TextWriter error)
    {
        var arguments = OfflineArguments.Read(
            words,
            options: ["--data", Skip, .. RecoveredAccess.Options],
            switches: [Accept, AcceptEmpty, "--json", "--insecure", SiteReplacement.Option],
            out var problem
        );
        if (arguments.Help)
        {
            output.WriteLine(Help);
            return Task.FromResult(ExitCode.Ok);
        }

        string[] folders =
            arguments["--data"]?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            ?? [];
        if (arguments.Positional.Count > 0)
        {
            problem ??= $"'{arguments.Positional[0]}' is an unexpected argument";
        }
        else if (folders.Length == 0)
        {
            problem ??= "--data is missing: specify the surviving data directories, separated by commas";
        }
        else if (problem is null && folders.Select(Path.GetFullPath).Distinct().Count() < folders.Length)
        {
            problem = "--data names a directory twice";
        }

        var wrongIndex = ReadSkips(arguments, out var skips);
        problem ??= wrongIndex;
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem}; see 'raftcluster-node recover --help'");
            return Task.FromResult(ExitCode.Usage);
        }

        return BackupCommand.ReportErrorsAsync(error, () => RecoverAsync(folders, skips, arguments, output, error));
    }

    /// <returns>A usage error, or null.</returns>
    private static string? ReadSkips(OfflineArguments arguments, out Dictionary<long, long?> skips)
    {
        skips = [];
        foreach (var word in arguments[Skip]?.Split(',', StringSplitOptions.TrimEntries) ?? [])
        {
            var parts = word.Split(':', 2);
            if (!long.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out var index) || index == 0)
            {
                return $"{Skip}: '{word}' is not the index of a log entry";
            }

            skips[index] = null;
            if (parts is [_, var count])
            {
                if (!ushort.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out var revisions))
                {
                    return $"{Skip}: '{count}' is not a number of revisions from 0 to {ushort.MaxValue}";
                }

                skips[index] = revisions;
            }
        }

        return null;
    }

    private static async Task<int> RecoverAsync(
        string[] folders,
        Dictionary<long, long?> skips,
        OfflineArguments arguments,
        TextWriter output,
        TextWriter error
    )
    {
        var named = Array.ConvertAll(folders, folder => SurvivingFolder.Read(folder, skips.Keys.ToHashSet()));
        using var recovery = new Recovery([.. named])
        {
            Skips = skips,
            ReplacesSite = arguments.Has(SiteReplacement.Option),
        };
        var acceptsDataLoss = arguments.Has(Accept);
        var asJson = arguments.Has("--json");
        string? rejection;
        try
        {
            rejection = recovery.Rehearse();
        }
        finally
        {
            // The operator needs the report also if the disk is too full for the rehearsal.
            if (!asJson)
            {
                RecoveryReport.Write(output, recovery);
            }
        }

        if (acceptsDataLoss && recovery.Trial is { LosesLeaderlessRows: true } trial && !arguments.Has(AcceptEmpty))
        {
            rejection ??= DescribeEmptied(trial);
        }

        if (rejection is not null)
        {
            WriteJsonIfRequested(output, asJson, recovery, done: false);
            error.WriteLine($"raftcluster-node: {rejection}; nothing was changed");
            return ExitCode.DataFolder;
        }

        if (recovery.NewerUnusable is { } lost)
        {
            error.WriteLine(
                $"raftcluster-node: WARNING: {lost.Path} may hold more, "
                    + $"up to entry {lost.Last.Index} of term {lost.Last.Term}, but can't be used"
            );
        }

        foreach (var warning in WarningsOf(recovery.Trial!).Concat(recovery.Replicas!.Warnings))
        {
            error.WriteLine($"raftcluster-node: WARNING: {warning}");
        }

        recovery.Access = await RecoveredAccess.FindAsync(recovery, named, arguments, error);
        if (!acceptsDataLoss)
        {
            // This is a dry run, which only shows what the recovery would do.
            WriteJsonIfRequested(output, asJson, recovery, done: false);
            if (!asJson)
            {
                recovery.Access.Print(output);
                PrintDryRunWarning(output, recovery.Newest!);
            }

            return ExitCode.Ok;
        }

        NodeIdentity? identity;
        try
        {
            if (recovery.Run(TimeProvider.System.GetUtcNow(), out identity) is { } problem)
            {
                error.WriteLine($"raftcluster-node: {problem.Message}");
                return problem.Code;
            }
        }
        finally
        {
            if (!FolderOwner.TryHandOver(recovery.Newest!.Path))
            {
                error.WriteLine(
                    $"raftcluster-node: WARNING: some files in {recovery.Newest.Path} belong to root: give them to "
                        + "the directory's owner before you start the node"
                );
            }
        }

        WriteJsonIfRequested(output, asJson, recovery, done: true);
        if (!asJson)
        {
            PrintDone(output, recovery, identity!);
            recovery.Access.Print(output);
        }

        return ExitCode.Ok;
    }

    private static IEnumerable<string> WarningsOf(RecoveryTrial trial)
    {
        foreach (var entry in trial.Skipped)
        {
            if (entry.WasApplied)
            {
                yield return $"a node has applied entry {entry.Index}, so it may have been acknowledged";
            }

            if (entry.LaterFailures > 0)
            {
                yield return $"without entry {entry.Index}, {entry.LaterFailures} later transactions fail. "
                    + "Their writes are lost, unless they also failed originally";
            }

            if (entry is { Revisions: > 0 } or { Content: SkippedEntry.Unreadable })
            {
                yield return $"a conditional write that was rejected because of entry {entry.Index} may now succeed";
            }
        }

        if (trial.EmptiedTables.Count > 0)
        {
            yield return DescribeEmptied(trial);
        }
    }

    private static string DescribeEmptied(RecoveryTrial trial) =>
        "these leaderless tables would start empty, because the revisions that created them may have shifted: "
        + $"{string.Join(", ", trial.EmptiedTables)}. "
        + (
            trial.LosesLeaderlessRows
                ? $"To try another number of revisions, use {Skip} ENTRY:COUNT. With {AcceptEmpty}, each node saves "
                    + "their rows in files leaderless.lost-*.json, which 'raftctl import' writes back"
                : "None of these directories has rows of them"
        );

    /// <summary>Prints the result of a recovery, and what the operator must do next.</summary>
    private static void PrintDone(TextWriter output, Recovery recovery, NodeIdentity identity)
    {
        var folder = recovery.Newest!;
        output.WriteLine(
            $"DONE. {folder.Path} is now node {identity.Node}, "
                + $"the only member of the new cluster {identity.ClusterId}, epoch {identity.Epoch}."
        );
        output.WriteLine($"Now {RevisionRaise.Describe(recovery.Trial!.Revision, recovery.RaisedTo!.Value)}.");
        output.WriteLine($"The old files are kept in {Path.Combine(folder.Path, $"before-epoch-{identity.Epoch}")}.");
        output.WriteLine("NEVER START A NODE ON THE OTHER OLD DIRECTORIES AGAIN: they belong to the old cluster.");
        output.WriteLine("KEEP THEM until you have checked the new cluster and backed it up.");

        // This subfolder exists if the node has a replica of tables without a leader.
        if (Directory.Exists(Path.Combine(folder.Path, LocalReplica.FolderName)))
        {
            output.WriteLine(
                "Of leaderless tables, this node has only the rows of the directories that were named here.\n"
                    + "Copy each other node's 'leaderless' directory into its new data directory before it joins under "
                    + "its old name.\nIf tables are sharded, then run 'raftctl placement resume'."
            );
            output.WriteLine("In leaderless tables, a deleted row reappears if only the lost disks had its delete.");
        }
        else if (folder.Identity is { Replica: true })
        {
            output.WriteLine("This was a read replica, so it has no rows of leaderless tables.");
        }

        StartCommands.Print(output, folder.Path, identity);
        output.WriteLine("Run the first node as the directory's owner.");
        if (recovery.Site is { } site)
        {
            output.WriteLine(site.Describe());
        }
    }

    private static void PrintDryRunWarning(TextWriter output, SurvivingFolder newest)
    {
        output.WriteLine("NOTHING WAS CHANGED.");
        output.WriteLine(
            "While a majority of the nodes can come back, or their disks can, do not continue: start them instead."
        );
        output.WriteLine(
            $"With {Accept}, {newest.Path} becomes a cluster of one member. WRITES THAT WERE ACKNOWLEDGED MAY BE LOST:"
        );
        output.WriteLine(
            "those that only the lost nodes had on their disks. Writes that were never acknowledged may appear."
        );
    }

    private static void WriteJsonIfRequested(TextWriter output, bool asJson, Recovery recovery, bool done)
    {
        if (asJson)
        {
            var report = new RecoverOutput(
                done,
                recovery.RaisedTo,
                RecoveryReport.Describe(recovery),
                recovery.Site,
                recovery.Trial?.Skipped ?? [],
                recovery.Access?.Describe()
            );
            output.WriteLine(OfflineJson.Format(report, OfflineJson.Default.RecoverOutput));
        }
    }
}
