using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// <c>raftcluster-node backup</c>: verifies backups and restores them into data folders, without a running node.
/// </summary>
internal static class BackupCommand
{
    public const string Help = """
        raftcluster-node backup: checks backups and restores them, without a running node

        Usage: raftcluster-node backup list ARCHIVE [--json]
               raftcluster-node backup verify BACKUPS [TARGET] [--quick] [--all] [--scratch FOLDER] [--json]
               raftcluster-node backup restore BACKUPS [TARGET] --data FOLDER --node ID
                   [--http URL] [--peer HOST:PORT] [--cluster NAME] [--rows-later] [--replace-site] [--json]
               raftcluster-node backup rows FILE

          list       prints the revisions and times that an archive can restore
          verify     verifies all checksums, restores the rows into a scratch directory, reads each of
                     them, and compares position and state hash with what the files say; --quick verifies only the checksums
                     --all first verifies the checksums of every file of an archive, also of those that a restore skips
          restore    verifies and restores into a new data directory, for the first node of a new cluster
                     with a new id and the next epoch; it disables the tokens, roles and issuers that the later
                     backups in the same place show as changed or gone

        rows prints the rows of leaderless tables, for 'raftctl backup load'. --rows-later leaves those of sharded
        tables out of a restore.
        BACKUPS is an ARCHIVE, or the FILE of a full backup and then its incremental backups in order.
        ARCHIVE is a directory of scheduled backups or s3://BUCKET/PREFIX with --s3-credentials FILE [--s3-endpoint URL]
        [--s3-region NAME] [--s3-addressing STYLE] [--insecure]. --history NAME chooses one incarnation of the cluster.
        TARGET is [--to-revision N] or [--to-time TIME], such as 2027-01-31T17:59:00Z. The default is the newest.
        --identity FILE has age's private keys for encrypted backups, and may be repeated.
        A restore keeps the history, continues above all revisions of the old cluster, and deletes overdue rows.
        --replace-site resumes the links to other sites at the start. Without it they wait for 'raftctl site name'.
        Exit codes: 0 success, 2 usage, 3 the directory can't be used, 5 disk error, 6 disk full, 7 corrupt.
        """;

    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(5);
    private static readonly string[] _targetOptions = ["--to-revision", "--to-time"];

    public static Task<int> RunAsync(string[] words, TextWriter output, TextWriter error)
    {
        var verb = words.Length == 0 ? "" : words[0];
        var isKnown = verb is "list" or "rows" or "verify" or "restore";
        var arguments = ReadArguments(verb, isKnown ? words[1..] : words, out var problem);
        if (arguments.Help)
        {
            output.WriteLine(Help);
            return Task.FromResult(ExitCode.Ok);
        }

        if (!isKnown)
        {
            problem ??= "backup needs a subcommand: list, verify, restore or rows";
        }
        else if (arguments.Positional.Count == 0)
        {
            problem ??= $"backup {verb} needs {(verb == "list" ? "a directory or a URL" : "the file of a backup")}";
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

        // The timer of the progress and a bucket's requests write from other threads.
        error = TextWriter.Synchronized(error);
        return ReportErrorsAsync(error, () => RunVerbAsync(verb, arguments, target, restore, output, error));
    }

    /// <summary>Runs a command, and turns its failure into an error line and an exit code.</summary>
    public static async Task<int> ReportErrorsAsync(TextWriter error, Func<Task<int>> run)
    {
        var code = 0;
        var message = "";
        try
        {
            return await run();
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
        catch (DllNotFoundException missing)
        {
            code = ExitCode.Internal;
            message = missing.Message;
        }
        catch (FileNotFoundException missing)
        {
            code = ExitCode.DataFolder;
            message = $"{missing.FileName} does not exist";
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            code = IsDiskFull(failed) ? ExitCode.DiskFull : ExitCode.Disk;
            message = failed.Message;
        }

        if (code == ExitCode.DiskFull)
        {
            message = $"{message.TrimEnd('.')}. Free space on that disk or use a larger one, and run the command again";
        }

        error.WriteLine($"raftcluster-node: {OneLine.Of(message)}");
        return code;
    }

    public static bool IsDiskFull(Exception failure) =>
        failure is StorageException { Fault: StorageFault.DiskFull } or DiskException { IsFull: true }
        || (failure is IOException && DiskErrors.FaultOf(failure.HResult) == StorageFault.DiskFull);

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

    private static OfflineArguments ReadArguments(string verb, string[] words, out string? problem)
    {
        // The options that take a value, and the switches, of each verb. The last case is restore. An unknown verb is
        // parsed like it, so that --help still works.
        (string[] Options, string[] Switches) ofVerb = verb switch
        {
            "list" or "rows" => ([], []),
            "verify" => ([.. _targetOptions, "--scratch"], ["--quick", "--all"]),
            _ => (
                [.. _targetOptions, "--data", "--node", "--http", "--peer", "--cluster"],
                ["--rows-later", SiteReplacement.Option]
            ),
        };
        return OfflineArguments.Read(
            words,
            [.. ofVerb.Options, .. BackupLocation.Options],
            [.. ofVerb.Switches, "--json", "--insecure"],
            out problem
        );
    }

    /// <summary>Runs a verb whose arguments are valid. <c>restore</c> is null for every other verb.</summary>
    private static async Task<int> RunVerbAsync(
        string verb,
        OfflineArguments arguments,
        RestoreTarget target,
        BackupRestore? restore,
        TextWriter output,
        TextWriter error
    )
    {
        using var location = new BackupLocation(arguments, error);
        var asJson = arguments.Has("--json");
        if (verb == "list")
        {
            ArchiveListing.Print((await location.ListAsync()).ConvertAll(location.WithExactTimes), asJson, output);
            return ExitCode.Ok;
        }

        if (verb == "rows")
        {
            // Only the last of the named files is read.
            await using var rows = Console.OpenStandardOutput();
            BackupRows.Print((await location.NamedFilesAsync())[^1], rows, error);
            return ExitCode.Ok;
        }

        if (verb == "verify" && await TryVerifyLoneIncrementAsync(location, asJson, output))
        {
            return ExitCode.Ok;
        }

        if (arguments.Has("--all") && location.IsArchive)
        {
            VerifiedBackup.CheckEveryFile(location, await location.ListAsync(), error);
        }

        // The chain is a full backup, followed by the increments that lead up to the target.
        return await location.ReadChainAsync(target, avoidsDamage: restore is not null, ReadAsync);

        async Task<int> ReadAsync(BackupChain chain)
        {
            // For named files, raftctl shows the progress itself.
            await using var progress = location.IsArchive ? StartProgress(chain, error) : null;
            if (restore is not null)
            {
                return await RestoreAsync(restore, chain, location, asJson, output, error);
            }

            VerifiedBackup.Run(chain, arguments.Has("--quick"), arguments["--scratch"], asJson, output);
            return ExitCode.Ok;
        }
    }

    /// <summary>
    /// Verifies an increment that is named alone. It has no full backup to build on, so only its checksums are checked.
    /// Returns false if the arguments name anything else.
    /// </summary>
    private static async Task<bool> TryVerifyLoneIncrementAsync(
        BackupLocation location,
        bool asJson,
        TextWriter output
    ) =>
        !location.IsArchive
        && await location.NamedFilesAsync() is [var file]
        && VerifiedBackup.TryRunOnIncrement(file, asJson, output);

    private static async Task<int> RestoreAsync(
        BackupRestore restore,
        BackupChain chain,
        BackupLocation location,
        bool asJson,
        TextWriter output,
        TextWriter error
    )
    {
        var (problem, restored) = await restore.RunAsync(chain, location);
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem.Message}");
            return problem.Code;
        }

        var report = new RestoreReport(restore, chain, restored!);
        report.WarnOfLeaderlessTables(error);
        if (asJson)
        {
            report.PrintJson(output);
        }
        else
        {
            report.PrintText(output);
            restored!.Access.Print(output);
        }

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
            if (TypedMoment.Read(text, TimeProvider.System, out var time) is { } error)
            {
                return $"--to-time {error}";
            }

            target = target with { Time = time };
        }

        if (target is { Revision: not null, Time: not null })
        {
            return "--to-revision can't be combined with --to-time";
        }

        var targetOption = target.Time is null ? "--to-revision" : "--to-time";
        return arguments.Has("--rows-later") && target != default
            ? $"--rows-later can't be combined with {targetOption}: leave out the later files instead"
            : null;
    }

    /// <summary>Reads the options of <c>restore</c>. Returns the usage error, or null.</summary>
    private static string? ReadRestore(OfflineArguments arguments, out BackupRestore? restore)
    {
        restore = null;
        var http = arguments["--http"] ?? "http://127.0.0.1:8001";
        var peer = arguments["--peer"] ?? "127.0.0.1:7001";
        if (arguments["--data"] is not { Length: > 0 } data)
        {
            return "--data is missing: specify the data directory to create";
        }

        if (PathText.FindMistake(data) is { } mistake)
        {
            return $"--data '{PathText.Escape(data)}' {mistake}";
        }

        if (arguments["--node"] is not { } node || !NodeName.IsValid(node))
        {
            return $"--node is missing or not a valid name: {NodeName.Form}";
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

        restore = new BackupRestore(data, node, Addresses.Format(url), endPoint.ToString(), arguments["--cluster"])
        {
            RowsLater = arguments.Has("--rows-later"),
            ReplacesSite = arguments.Has(SiteReplacement.Option),
        };
        return null;
    }
}
