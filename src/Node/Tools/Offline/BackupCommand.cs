using System.Globalization;
using System.Text.RegularExpressions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// <c>raftcluster-node backup</c>: verifies backups and restores them into data folders, without a running node.
/// </summary>
internal static partial class BackupCommand
{
    /// <summary>What <c>--help</c> prints.</summary>
    public const string Help = """
        raftcluster-node backup: checks backups and restores them, without a running node

        Usage: raftcluster-node backup list ARCHIVE [--json]
               raftcluster-node backup verify BACKUPS [TARGET] [--quick] [--scratch FOLDER] [--json]
               raftcluster-node backup restore BACKUPS [TARGET] --data FOLDER --node ID
                   [--http URL] [--peer HOST:PORT] [--cluster NAME]
                   [--raise-revision | --keep-revision] [--rows-later] [--json]
               raftcluster-node backup rows FILE

          list       prints the revisions and times that an archive can restore
          verify     reads every byte against its checksums, puts the rows together in a scratch folder, reads each of
                     them, and compares position and state hash with what the files say; --quick verifies only the checksums
          restore    does that in a new data folder: the first node of a new cluster, with a new id and the next epoch

        rows prints the rows of tables without a leader, for 'raftctl backup load'. --rows-later leaves those of placed
        tables out of a restore.
        BACKUPS is an ARCHIVE, or the FILE of a full backup and then its increments in their order.
        ARCHIVE is a folder of scheduled backups, or s3://BUCKET/PREFIX with --s3-credentials FILE [--s3-endpoint URL]
        [--s3-region NAME] [--insecure]. --history NAME chooses one of several histories in it.
        TARGET is [--to-revision N] or [--to-time TIME], as 2027-01-31T17:59:00Z. The default is the newest revision.
        --identity FILE has age's private keys for encrypted backups, and may be repeated.
        --raise-revision continues above all revisions of the old cluster, and drops the history. That is the default for a
        cluster that etcd's clients have used; --keep-revision turns it off.
        Exit codes: 0 done or sound, 2 usage, 3 the folder can't be used, 5 the disk fails, 6 it is full, 7 damaged.
        """;

    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(5);
    private static readonly string[] _targetOptions = ["--to-revision", "--to-time"];

    /// <summary>Runs the command.</summary>
    /// <param name="words">The arguments after <c>backup</c>.</param>
    /// <param name="output">Standard output.</param>
    /// <param name="error">Standard error.</param>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    public static Task<int> RunAsync(string[] words, TextWriter output, TextWriter error)
    {
        var verb = words.Length == 0 ? "" : words[0];
        // The options that take a value, and the switches, of each verb. The last case is restore. An unknown verb is
        // parsed like it, so that --help still works.
        (string[] Options, string[] Switches) own = verb switch
        {
            "list" or "rows" => ([], []),
            "verify" => ([.. _targetOptions, "--scratch"], ["--quick"]),
            _ => (
                [.. _targetOptions, "--data", "--node", "--http", "--peer", "--cluster"],
                ["--rows-later", RevisionRaise.Raise, RevisionRaise.Keep]
            ),
        };
        var isKnown = verb is "list" or "rows" or "verify" or "restore";
        var arguments = OfflineArguments.Read(
            isKnown ? words[1..] : words,
            [.. own.Options, .. BackupLocation.Options],
            [.. own.Switches, "--json", "--insecure"],
            out var problem
        );
        if (arguments.Help)
        {
            output.WriteLine(Help);
            return Task.FromResult(ExitCode.Ok);
        }

        if (!isKnown)
        {
            problem ??= "backup needs verify or restore, or list";
        }
        else if (arguments.Positional.Count == 0)
        {
            problem ??= $"backup {verb} needs {(verb == "list" ? "a folder or a URL" : "the file of a backup")}";
        }

        // Only the first usage error is reported. For any verb but restore, the variable restore stays null.
        BackupRestore? restore = null;
        RestoreTarget target = default;
        problem ??= ReadTarget(arguments, out target);
        problem ??= verb == "restore" ? ReadRestore(arguments, out restore) : null;
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem}; see 'raftcluster-node backup --help'");
            return Task.FromResult(ExitCode.Usage);
        }

        return ReportErrorsAsync(
            error,
            async () =>
            {
                using var location = new BackupLocation(arguments);
                var asJson = arguments.Has("--json");
                switch (verb)
                {
                    case "list":
                        ArchiveListing.Print(await location.ListAsync(), asJson, output);
                        return ExitCode.Ok;
                    case "rows":
                        // Only the last of the named files is read.
                        await using (var rows = Console.OpenStandardOutput())
                        {
                            BackupRows.Print((await location.NamedFilesAsync())[^1], rows);
                            return ExitCode.Ok;
                        }

                    // An increment that is named alone has no full backup to build on, so only its checksums are
                    // verified. For a full backup, TryRunOnIncrement returns false, and the code below verifies it.
                    case "verify"
                        when !location.IsArchive
                            && await location.NamedFilesAsync() is [var file]
                            && VerifiedBackup.TryRunOnIncrement(file, asJson, output):
                        return ExitCode.Ok;
                }

                // The chain is a full backup, followed by the increments that lead up to the target.
                var chain = await location.ChainAsync(target);
                // For named files, raftctl shows the progress itself.
                await using var progress = location.IsArchive ? StartProgress(chain, error) : null;
                if (restore is not null)
                {
                    return await RestoreAsync(restore, chain, arguments, output, error);
                }

                VerifiedBackup.Run(chain, arguments.Has("--quick"), arguments["--scratch"], asJson, output);
                return ExitCode.Ok;
            }
        );
    }

    /// <summary>Runs a command, and turns its failure into an error line and an exit code.</summary>
    public static async Task<int> ReportErrorsAsync(TextWriter error, Func<Task<int>> run)
    {
        var code = 0;
        var message = "";
        try
        {
            return await run().ConfigureAwait(false);
        }
        catch (BackupException damaged)
        {
            code = damaged.ExitCode;
            message = damaged.Message;
        }
        catch (LogDamageException damaged)
        {
            code = ExitCode.Corrupt;
            message = damaged.Message;
        }
        catch (LogFailedException failed)
        {
            code = failed.ExitCode;
            message = failed.Message;
        }
        catch (StorageException failed)
        {
            code = StorageFaults.ExitCodeOf(failed.Fault);
            message = failed.Message;
        }
        catch (DiskException failed)
        {
            code = LogFaults.CodeOf(failed);
            message = failed.Message;
        }
        catch (FileNotFoundException missing)
        {
            code = ExitCode.DataFolder;
            message = $"{missing.FileName} is not there";
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            code = ExitCode.Disk;
            message = failed.Message;
        }

        error.WriteLine($"raftcluster-node: {OneLine.Of(message)}");
        return code;
    }

    /// <summary>Prints a line every few seconds, so that a long restore is seen to advance, also in a log.</summary>
    private static ITimer StartProgress(BackupChain chain, TextWriter error) =>
        TimeProvider.System.CreateTimer(
            _ =>
            {
                var (files, maxFiles, bytes, maxBytes) = chain.Progress;
                error.WriteLine(
                    $"read {files} of at most {maxFiles} files, {ByteSize.Format(bytes)} of {ByteSize.Format(maxBytes)}"
                );
            },
            state: null,
            _progressInterval,
            _progressInterval
        );

    private static async Task<int> RestoreAsync(
        BackupRestore restore,
        BackupChain chain,
        OfflineArguments arguments,
        TextWriter output,
        TextWriter error
    )
    {
        var (problem, restored) = await restore.RunAsync(chain).ConfigureAwait(false);
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem.Message}");
            return problem.Code;
        }

        // raisedTo is the revision at which the new cluster continues, if it was raised; otherwise null.
        var (position, identity, raisedTo) = restored!;
        var data = Path.GetFullPath(restore.Data);

        // Warn about tables without a leader. Their rows are not in the log's history, so they come from one backup
        // file, as they were when it was made, whatever revision is restored.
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

        // These are the placed tables whose rows were left out.
        foreach (var table in restored.PostponedTables)
        {
            error.WriteLine(
                $"raftcluster-node: {table} rejects requests until its rows are loaded: let the other nodes join, run "
                    + $"'raftctl table placement {table} --wait', and then "
                    + $"'raftctl backup load {chain.Backups[^1].Input.Name}'"
            );
        }

        if (arguments.Has("--json"))
        {
            output.WriteLine(
                OfflineJson.Write(json =>
                {
                    json.WriteString("data", data);
                    json.WriteString("node", identity.Node);
                    json.WriteString("cluster", identity.Cluster);
                    json.WriteString("clusterId", identity.ClusterId);
                    json.WriteNumber("epoch", identity.Epoch);
                    OfflineJson.Write(json, position);
                    VerifiedBackup.Write(json, restored.Leaderless);
                    if (raisedTo is { } revision)
                    {
                        json.WriteNumber("raisedTo", revision);
                    }
                })
            );
            return ExitCode.Ok;
        }

        output.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"restored {data} to revision {position.Revision}, state hash {position.StateHash}"
            )
        );
        VerifiedBackup.Print(output, restored.Leaderless);
        if (raisedTo is { } raised)
        {
            output.WriteLine(RevisionRaise.Describe(raised));
        }
        else if (!RevisionRaise.KeepsIdsApart(raises: false, chain.Last.StateVersion))
        {
            // Without a raise, an old state version lets the new cluster reuse the old one's fences and lease ids.
            output.WriteLine(RevisionRaise.IdReuseWarning);
        }

        // The operator has left the choice to the default, and the backup knows of no etcd client. Warn that one may
        // have come later.
        if (raisedTo is null && restore.RaisesRevision is null)
        {
            output.WriteLine(RevisionRaise.NoEtcdClients);
        }

        output.WriteLine(
            $"it is node {identity.Node} of a new cluster {identity.ClusterId}, epoch {identity.Epoch}: "
                + $"session tokens and feed"
        );
        output.WriteLine("cursors of the cluster that was backed up are rejected there");
        output.WriteLine(
            $"start it   {Product.Command} --node {identity.Node} --data {data} --http {identity.Http} "
                + $"--peer {identity.Peer}"
        );
        output.WriteLine(
            $"and more   {Product.Command} --node ID --data NEW-FOLDER --http URL --peer HOST:PORT --join "
                + $"{identity.Http}"
        );
        return ExitCode.Ok;
    }

    /// <summary>Reads the revision or the time to restore. Returns the usage error, or null.</summary>
    private static string? ReadTarget(OfflineArguments arguments, out RestoreTarget target)
    {
        target = default;
        if (arguments["--to-revision"] is { } number)
        {
            if (!long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var revision))
            {
                return $"--to-revision '{number}' is not a revision";
            }

            target = new RestoreTarget(revision);
        }

        if (arguments["--to-time"] is { } text)
        {
            // Without an offset, the result would depend on the machine's time zone.
            if (
                !Rfc3339().IsMatch(text)
                || !DateTimeOffset.TryParse(text.ToUpperInvariant(), CultureInfo.InvariantCulture, out var time)
            )
            {
                return $"--to-time '{text}' is not a time with an offset, such as 2027-01-31T17:59:00Z";
            }

            target = target with { Time = time };
        }

        if (target is { Revision: not null, Time: not null })
        {
            return "--to-revision does not go with --to-time";
        }

        var targetOption = target.Time is null ? "--to-revision" : "--to-time";
        return arguments.Has("--rows-later") && target != default
            ? $"--rows-later does not go with {targetOption}: leave out the later files instead"
            : null;
    }

    [GeneratedRegex(@"^\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)\z")]
    private static partial Regex Rfc3339();

    /// <summary>Reads the options of <c>restore</c>. Returns the usage error, or null.</summary>
    private static string? ReadRestore(OfflineArguments arguments, out BackupRestore? restore)
    {
        restore = null;
        var http = arguments["--http"] ?? "http://127.0.0.1:8001";
        var peer = arguments["--peer"] ?? "127.0.0.1:7001";
        if (arguments["--data"] is not { Length: > 0 } data)
        {
            return "--data is missing: the folder to make";
        }

        if (PathText.FindMistake(data) is { } mistake)
        {
            return $"--data '{PathText.Escape(data)}' {mistake}";
        }

        if (arguments["--node"] is not { } node || !NodeName.IsValid(node))
        {
            return $"--node is missing or no name: {NodeName.Form}";
        }

        if (arguments["--cluster"] is { } cluster && !NodeName.IsValid(cluster))
        {
            return $"--cluster '{cluster}' is not a valid name: {NodeName.Form}";
        }

        if (Addresses.ReadUrl(http, out var url) is { } wrongUrl)
        {
            return $"--http '{http}' {wrongUrl}";
        }

        if (Addresses.ReadPeer(peer, out PeerAddress endPoint) is { } wrongPeer)
        {
            return $"--peer '{peer}' {wrongPeer}";
        }

        if (RevisionRaise.Read(arguments, out var raises) is { } conflict)
        {
            return conflict;
        }

        restore = new BackupRestore(data, node, Addresses.Format(url), endPoint.ToString(), arguments["--cluster"])
        {
            RaisesRevision = raises,
            RowsLater = arguments.Has("--rows-later"),
        };
        return null;
    }
}
