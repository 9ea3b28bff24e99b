using System.Globalization;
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
internal static class BackupCommand
{
    /// <summary>What <c>--help</c> prints.</summary>
    public const string Help = """
        raftcluster-node backup: checks backups and restores them, without a running node

        Usage: raftcluster-node backup verify FILE [INCREMENT …] [--quick] [--scratch FOLDER] [--json]
               raftcluster-node backup restore FILE [INCREMENT …] --data FOLDER --node ID
                   [--http URL] [--peer HOST:PORT] [--cluster NAME] [--to-revision N]
                   [--raise-revision | --keep-revision] [--rows-later] [--json]
               raftcluster-node backup rows FILE

          verify     reads every byte against its checksums, puts the rows together in a scratch folder, reads each of
                     them, and compares position and state hash with what the files say; --quick does the first alone
          restore    does that in a new data folder: the first node of a new cluster, with a new id and the next epoch

        rows prints the rows of tables without a leader, for 'raftctl backup load'. --rows-later leaves those of placed
        tables out of a restore.
        FILE is a full backup; increments follow in their order.
        --raise-revision continues above all revisions of the old cluster, and drops the history. That is the default for a
        cluster that etcd's clients have used; --keep-revision turns it off.
        Exit codes: 0 done or sound, 2 usage, 3 the folder can't be used, 5 the disk fails, 6 it is full, 7 damaged.
        """;

    private static readonly string[] _verify = ["--scratch"];
    private static readonly string[] _restore = ["--data", "--node", "--http", "--peer", "--cluster", "--to-revision"];

    /// <summary>Runs the command.</summary>
    /// <param name="words">The arguments after <c>backup</c>.</param>
    /// <param name="output">Standard output.</param>
    /// <param name="error">Standard error.</param>
    /// <returns>One of <see cref="ExitCode"/>.</returns>
    public static Task<int> RunAsync(string[] words, TextWriter output, TextWriter error)
    {
        var verb = words.Length == 0 ? "" : words[0];
        if (words is ["rows", var file])
        {
            return ReportErrorsAsync(
                error,
                () =>
                {
                    using var rows = Console.OpenStandardOutput();
                    BackupRows.Print(file, rows);
                    return Task.FromResult(ExitCode.Ok);
                }
            );
        }

        var isVerify = verb == "verify";
        var arguments = OfflineArguments.Read(
            verb is "verify" or "restore" ? words[1..] : words,
            isVerify ? _verify : _restore,
            isVerify ? ["--json", "--quick"] : ["--json", "--rows-later", RevisionRaise.Raise, RevisionRaise.Keep],
            out var problem
        );
        if (arguments.Help)
        {
            output.WriteLine(Help);
            return Task.FromResult(ExitCode.Ok);
        }

        if (verb is not ("verify" or "restore"))
        {
            problem ??= "backup needs verify or restore";
        }
        else if (arguments.Positional.Count == 0)
        {
            problem ??= $"backup {verb} needs the file of a backup";
        }

        BackupRestore? restore = null;
        problem ??= isVerify ? null : ReadRestore(arguments, out restore);
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem}; see 'raftcluster-node backup --help'");
            return Task.FromResult(ExitCode.Usage);
        }

        return ReportErrorsAsync(
            error,
            () =>
                isVerify
                    ? Task.FromResult(
                        VerifiedBackup.Run(
                            arguments.Positional,
                            arguments.Has("--quick"),
                            arguments["--scratch"],
                            arguments.Has("--json"),
                            output
                        )
                    )
                    : RestoreAsync(restore!, arguments, output, error)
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

    private static async Task<int> RestoreAsync(
        BackupRestore restore,
        OfflineArguments arguments,
        TextWriter output,
        TextWriter error
    )
    {
        var chain = BackupChain.Read(arguments.Positional);
        var (problem, restored) = await restore.RunAsync(chain).ConfigureAwait(false);
        if (problem is not null)
        {
            error.WriteLine($"raftcluster-node: {problem.Message}");
            return problem.Code;
        }

        var (position, identity, raisedTo) = restored!;
        var data = Path.GetFullPath(restore.Data);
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

        foreach (var table in restored.Later)
        {
            error.WriteLine(
                $"raftcluster-node: {table} rejects requests until its rows are loaded: let the other nodes join, run "
                    + $"'raftctl table placement {table} --wait', and then 'raftctl backup load {chain.Files[^1]}'"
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
        else if (!RevisionRaise.KeepsIdsApart(raises: false, chain.Headers[^1].StateVersion))
        {
            output.WriteLine(RevisionRaise.IdReuseWarning);
        }

        if (raisedTo is null && restore.Raises is null)
        {
            output.WriteLine(RevisionRaise.NoEtcdClients);
        }

        output.WriteLine(
            $"it is node {identity.Node} of a new cluster {identity.ClusterId}, epoch {identity.Epoch}: session tokens and feed"
        );
        output.WriteLine("cursors of the cluster that was backed up are rejected there");
        output.WriteLine(
            $"start it   {Product.Command} --node {identity.Node} --data {data} --http {identity.Http} --peer {identity.Peer}"
        );
        output.WriteLine(
            $"and more   {Product.Command} --node ID --data NEW-FOLDER --http URL --peer HOST:PORT --join {identity.Http}"
        );
        return ExitCode.Ok;
    }

    private static string? ReadRestore(OfflineArguments arguments, out BackupRestore? restore)
    {
        restore = null;
        var http = arguments["--http"] ?? "http://127.0.0.1:8001";
        var peer = arguments["--peer"] ?? "127.0.0.1:7001";
        long? upTo = null;
        if (arguments["--to-revision"] is { } text)
        {
            if (!long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision))
            {
                return $"--to-revision '{text}' is not a revision";
            }

            upTo = revision;
        }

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

        if (arguments.Has("--rows-later") && upTo is not null)
        {
            return "--rows-later does not go with --to-revision: leave out the later files instead";
        }

        restore = new BackupRestore(
            data,
            node,
            Addresses.Format(url),
            endPoint.ToString(),
            arguments["--cluster"],
            upTo
        )
        {
            Raises = raises,
            RowsLater = arguments.Has("--rows-later"),
        };
        return null;
    }
}
