using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl backup save</c>: a backup of a running cluster, from a follower when there is one.</summary>
internal sealed class BackupSave
{
    private const string StandardOutput = "-";

    /// <summary>The minimum time a node gets to start the backup, however long earlier attempts took.</summary>
    private static readonly TimeSpan _minAttemptTime = TimeSpan.FromMilliseconds(500);

    private readonly Argument<string> _file = new("file")
    {
        Description = "The file to write; '-' for standard output.",
        Validators = { OutputPath.Check },
    };

    private readonly Option<string?> _node = new("--node")
    {
        Description = "The node that takes the backup. Default: a follower; the leader when there is no other.",
        HelpName = "id",
    };

    private readonly Option<string?> _since = new("--since")
    {
        Description = "Saves an incremental backup: the changes since this revision, or since the backup in this file.",
        HelpName = "revision|file",
    };

    private readonly Option<bool> _local = new("--local")
    {
        Description =
            "Backs up the node's local replica, which may lack acknowledged writes. For a cluster without a leader.",
    };

    private readonly Option<bool> _force = new("--force") { Description = "Overwrites an existing file." };

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var save = new BackupSave();
        var command = new Command(
            "save",
            "Saves a backup of a running cluster, with every write that was acknowledged before it began.\n\n"
                + "The file ends with '.part' until all of it is checked and on the disk.\n"
                + "--timeout is for finding a node. The transfer has no time limit."
        )
        {
            save._file,
            save._node,
            save._since,
            save._local,
            save._force,
        };
        command.SetAction(CommandContext.ClientAction(terminal, globals, save.RunAsync));
        return command;
    }

    private async Task<int> RunAsync(CommandContext context, RaftClusterClient client)
    {
        var file = context.Parsed.GetRequiredValue(_file);
        var overwrites = context.Parsed.GetValue(_force);
        if (file != StandardOutput && Path.Exists(file) && !overwrites)
        {
            return context.Fail(
                ExitCodes.Local,
                "exists",
                $"{file} already exists",
                "Specify another file, or add --force to overwrite it."
            );
        }

        if (!TryReadSince(context, out var since, out var baseBackup, out var error))
        {
            return context.Fail(ExitCodes.Usage, "since", error!);
        }

        var started = context.Terminal.Time.GetTimestamp();
        var named = context.Parsed.GetValue(_node);
        var (nodes, conflict) = await BackupNodes.ChooseAsync(context, client, named, context.Parsed.GetValue(_local));
        if (conflict is not null)
        {
            return context.Fail(
                ExitCodes.Unavailable,
                "not-caught-up",
                conflict,
                "Keep all data directories, and run 'raftctl recover' on copies of them. --node saves one node's rows."
            );
        }

        if (nodes.Count == 0)
        {
            return FailWithoutNode(context, named);
        }

        var options = new BackupOptions
        {
            Since = since,
            Consistency = context.Parsed.GetValue(_local) ? Consistency.Local : Consistency.Linearizable,
            Patience = context.Timeout - context.Terminal.Time.GetElapsedTime(started),
        };
        try
        {
            return file == StandardOutput
                ? await WriteToStandardOutputAsync(context, client, nodes, options, baseBackup)
                : await SaveAsync(context, client, nodes, options, baseBackup, file, overwrites);
        }
        catch (Exception failed) when (FailureOf(failed) is { } failure)
        {
            return failure.Report(context.Terminal, context.Json);
        }
    }

    /// <summary>Reports that no node can be asked. <paramref name="named"/> is the value of <c>--node</c>.</summary>
    private static int FailWithoutNode(CommandContext context, string? named) =>
        named is null
            ? context.Fail(
                ExitCodes.Unavailable,
                "unreachable",
                "no member responds",
                "'raftctl status' shows the members."
            )
            : context.Fail(
                ExitCodes.NotFound,
                "no-such-member",
                $"{named} is not a member of this cluster",
                "'raftctl member list' shows the members."
            );

    /// <summary>The failure for an error that needs advice specific to backups; null for any other one.</summary>
    private static Failure? FailureOf(Exception failed) =>
        failed switch
        {
            RaftClusterException { Code: "compacted" } => new Failure(
                ExitCodes.Rejected,
                "compacted",
                failed.Message,
                "Take a full backup: the same command without --since."
            ),
            ClusterUnavailableException { InnerException: OperationCanceledException } => new Failure(
                ExitCodes.Unavailable,
                "unreachable",
                failed.Message,
                "A node that is slow to start needs a longer --timeout; 'raftctl status' shows the state of "
                    + "the nodes."
            ),
            ReaderLeftException => new Failure(
                ExitCodes.Local,
                "unread",
                "standard output was closed before the backup was complete",
                "Discard what was written: it is not a usable backup."
            ),
            InvalidDataException => new Failure(
                ExitCodes.Unavailable,
                "broken-backup",
                $"the received backup is invalid: {failed.Message}",
                "Nothing was saved; try again."
            ),
            _ => null,
        };

    private static async Task<int> SaveAsync(
        CommandContext context,
        RaftClusterClient client,
        List<MemberInfo> nodes,
        BackupOptions options,
        BackupInfo? baseBackup,
        string file,
        bool overwrites
    )
    {
        await using var target = SavedFile.Begin(file);
        var saved = await DownloadAsync(context, client, nodes, options, target);
        if (Mismatch(saved.Info, baseBackup) is { } mismatch)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "other-history",
                mismatch,
                "Take a full backup: the same command without --since."
            );
        }

        await target.SaveAsync(overwrites);
        await context.Terminal.Out.WriteLineAsync(context.Json ? JsonOf(file, saved) : TextOf(file, saved));
        return ExitCodes.Ok;
    }

    private static async Task<int> WriteToStandardOutputAsync(
        CommandContext context,
        RaftClusterClient client,
        List<MemberInfo> nodes,
        BackupOptions options,
        BackupInfo? baseBackup
    )
    {
        var saved = await DownloadAsync(context, client, nodes, options, file: null);
        await context.Terminal.OutBytes.FlushAsync(context.Cancellation);
        if (Mismatch(saved.Info, baseBackup) is { } mismatch)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "other-history",
                mismatch,
                "Discard what was written: it is not a usable backup."
            );
        }

        await context.Terminal.Error.WriteLineAsync(
            context.Json ? JsonOf("-", saved) : TextOf("standard output", saved)
        );
        return ExitCodes.Ok;
    }

    /// <summary>
    /// Tries the nodes in order until one has sent a backup. Each gets half of the remaining time to start, and the
    /// last gets all of it. Without a <paramref name="file"/> the bytes go to standard output, which can't take any
    /// back.
    /// </summary>
    private static async Task<BackupResult> DownloadAsync(
        CommandContext context,
        RaftClusterClient client,
        List<MemberInfo> nodes,
        BackupOptions options,
        SavedFile? file
    )
    {
        var started = context.Terminal.Time.GetTimestamp();
        for (var at = 0; ; at++)
        {
            var left = options.Patience!.Value - context.Terminal.Time.GetElapsedTime(started);
            var hasNextNode = at + 1 < nodes.Count;
            var share = hasNextNode ? left / 2 : left;
            var attemptOptions = options with { Patience = share > _minAttemptTime ? share : _minAttemptTime };
            var progress = new BackupProgressLine(context.Terminal);
            var target = file?.Stream ?? context.Terminal.OutBytes;
            string reason;
            try
            {
                return await client.BackUpAsync(nodes[at].Url!, target, attemptOptions, progress, context.Cancellation);
            }
            catch (RaftClusterException failed)
                when ((file is not null || !progress.HasStarted)
                    && hasNextNode
                    && failed is ClusterUnavailableException or { Retryable: true }
                )
            {
                file?.Clear();
                if (progress.HasStarted)
                {
                    // The transfer may have outlasted the timeout, which is only for finding a node.
                    started = context.Terminal.Time.GetTimestamp();
                }

                reason = failed.Message;
            }
            finally
            {
                progress.End();
            }

            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the backup from {nodes[at].Id} failed, trying {nodes[at + 1].Id}: {reason}"
            );
        }
    }

    /// <summary>
    /// Reads <c>--since</c>, which is a revision or the file of the backup to extend. Only a file gives a
    /// <paramref name="baseBackup"/>. Without the option, all results are null.
    /// </summary>
    private bool TryReadSince(CommandContext context, out long? since, out BackupInfo? baseBackup, out string? error)
    {
        since = null;
        baseBackup = null;
        error = null;
        if (context.Parsed.GetValue(_since) is not { } text)
        {
            return true;
        }

        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision))
        {
            since = revision;
            return true;
        }

        try
        {
            using var file = File.OpenRead(text);
            baseBackup = BackupInfo.Read(file);
            since = baseBackup.Revision;
            return true;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            error =
                $"--since '{text}' is neither a revision nor a backup that an incremental backup can be based "
                + $"on: {unread.Message}";
            return false;
        }
    }

    /// <summary>
    /// Returns why an incremental backup does not extend its base: the two are from different clusters, or the cluster
    /// was restored in between. Null if it does.
    /// </summary>
    private static string? Mismatch(BackupInfo made, BackupInfo? baseBackup) =>
        baseBackup is null || (baseBackup.ClusterId == made.ClusterId && baseBackup.Epoch == made.Epoch)
            ? null
            : $"the base backup is from cluster {baseBackup.ClusterId}, epoch {baseBackup.Epoch}, "
                + $"and this cluster is {made.ClusterId}, epoch {made.Epoch}";

    private static string TextOf(string file, BackupResult saved)
    {
        var info = saved.Info;
        var what =
            info.Since is { } since && since < info.Revision
                ? $"revisions {since + 1} to {info.Revision}"
                : $"revision {info.Revision}";
        return $"saved {file}: {what} of cluster {info.ClusterId}, epoch {info.Epoch}, from {info.Node}\n"
            + $"state hash {info.StateHash}, {saved.Bytes} bytes, "
            + $"SHA-256 {Convert.ToHexStringLower(saved.Sha256.Span)}"
            + string.Concat(
                info.IncompleteTables.Select(table =>
                    $"\nWARNING: too few replicas of {table} responded, so rows may be missing"
                )
            );
    }

    private static string JsonOf(string file, BackupResult saved) =>
        JsonSerializer.Serialize(
            new BackupLine(
                file,
                saved.Info.Kind,
                saved.Info.Node,
                saved.Info.ClusterId,
                saved.Info.Epoch,
                saved.Info.Since,
                saved.Info.Revision,
                saved.Info.StateHash,
                saved.Bytes,
                Convert.ToHexStringLower(saved.Sha256.Span),
                saved.Info.IncompleteTables is [] ? null : saved.Info.IncompleteTables
            ),
            CliJson.Readable.BackupLine
        );
}

internal sealed record BackupLine(
    string File,
    string Kind,
    string Node,
    string ClusterId,
    int Epoch,
    long? Since,
    long Revision,
    string StateHash,
    long Bytes,
    string Sha256,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<string>? IncompleteTables
);
