using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl undo</c>: brings the rows of a table or a prefix back into the live cluster, as they were at a time.
/// </summary>
internal static class UndoCommand
{
    private const string ToTime = "--to-time";
    private const string ToRevision = "--to-revision";

    /// <summary>How far the cluster's clock may be ahead of this one. A wrong time zone is further off.</summary>
    private static readonly TimeSpan _clockTolerance = TimeSpan.FromMinutes(1);

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var table = new Option<string?>("--table")
        {
            Description = "The table, which is created again if it was dropped. Default: kv.",
            HelpName = "name",
        };
        var prefix = new Option<string?>("--prefix")
        {
            Description = "Only rows with this key prefix.",
            HelpName = "prefix",
        };
        var overwrite = new Option<bool>("--overwrite")
        {
            Description = "Also replaces the rows that were changed since. Rows with new keys always stay.",
        };
        var leased = new Option<bool>("--with-leased")
        {
            Description = "Also brings back the rows that had a lease or a ttl: from now on they stay.",
        };
        var yes = new Option<bool>("--yes") { Description = "Writes the rows. Without it, nothing changes." };
        var archive = new Option<string?>("--archive")
        {
            Description = "Reads the rows from a folder of scheduled backups or s3://BUCKET/PREFIX, not the history.",
            HelpName = "archive",
        };
        var scratch = new Option<string?>("--scratch")
        {
            Description = "The folder for a whole restore of that archive. Default: the system's temporary folder.",
            HelpName = "folder",
        };
        var command = new Command(
            "undo",
            "Brings a table or a prefix back as it was at a time, and keeps newer writes.\n\n"
                + "It only shows what it would do, until you add --yes. If it is interrupted, run it again."
        )
        {
            table,
            prefix,
            overwrite,
            leased,
            yes,
            archive,
            scratch,
        };
        var archiveOptions = new ArchiveOptions(command, decrypts: true, choosesFiles: true);
        command.Validators.Add(result =>
        {
            if (result.GetResult(table) is null && result.GetResult(prefix) is null)
            {
                result.AddError("Name the rows with --table, --prefix or both.");
            }

            var (time, revision) = (result.GetResult(ToTime), result.GetResult(ToRevision));
            if ((time is null) == (revision is null))
            {
                result.AddError($"Specify one of {ToTime} and {ToRevision}: the last moment before the mistake.");
            }
            else if (time?.Tokens is [var moment] && !Measures.TryReadMoment(moment.Value, out _))
            {
                result.AddError($"{ToTime} takes {Measures.MomentForm}.");
            }
            else if (revision?.Tokens is [var number] && ReadRevision(number.Value) is null)
            {
                result.AddError($"{ToRevision} is a revision, from 1.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                RunAsync,
                static options => options with { GatherWrites = true }
            )
        );
        return command;

        async Task<int> RunAsync(CommandContext context, RaftClusterClient live)
        {
            var parsed = context.Parsed;
            var plan = new ImportPlan(
                parsed.GetValue(table) ?? "kv",
                parsed.GetValue(prefix) ?? "",
                To: null,
                KeepsExisting: !parsed.GetValue(overwrite),
                WithLeased: parsed.GetValue(leased),
                SkipsRejected: false
            );
            var run = new UndoRun(context, live, plan, writes: parsed.GetValue(yes));
            DateTimeOffset? time = Measures.TryReadMoment(parsed.GetValue<string?>(ToTime) ?? "", out var at)
                ? at
                : null;
            var revision = ReadRevision(parsed.GetValue<string?>(ToRevision));
            var now = terminal.Time.GetUtcNow();
            if (time > now + _clockTolerance)
            {
                var message = $"{ToTime} is in the future: it is {time:u}, and now is {now:u}";
                return context.Fail(ExitCodes.Usage, "usage", message, "Check its time zone.");
            }

            if (parsed.GetValue(archive) is not { } location)
            {
                // Without --archive, the rows come from the cluster's history, and any option for archives is a
                // mistake.
                var unused = archiveOptions
                    .ToArguments(parsed)
                    .Select(word => word.Split('=')[0])
                    .FirstOrDefault(name => name is not (ToTime or ToRevision));
                unused ??= parsed.GetValue(scratch) is null ? null : scratch.Name;
                return unused is null
                    ? await FromHistoryAsync(context, live, run, time, revision)
                    : context.Fail(ExitCodes.Usage, "usage", $"{unused} needs {archive.Name}");
            }

            // The user may have left out the seconds, which the restore requires. So pass the time in full.
            var arguments = archiveOptions
                .ToArguments(parsed)
                .Select(word => word.StartsWith(ToTime, StringComparison.Ordinal) ? $"{ToTime}={time:O}" : word);
            return await ScratchNode.RunAsync(
                context,
                parsed.GetValue(scratch),
                [ArchiveOptions.ToArgument(location), .. arguments],
                restored => run.RunAsync(restored, revision: null)
            );
        }
    }

    private static async Task<int> FromHistoryAsync(
        CommandContext context,
        RaftClusterClient live,
        UndoRun run,
        DateTimeOffset? time,
        long? revision
    )
    {
        try
        {
            revision ??= await live.Tables.GetRevisionAtAsync(time!.Value, context.Cancellation);
            return await run.RunAsync(live, revision);
        }
        catch (RaftClusterException old) when (old.Code is "compacted")
        {
            return context.Fail(ExitCodes.Rejected, old.Code, old.Message, "--archive reads the rows from backups.");
        }
    }

    private static long? ReadRevision(string? text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0
            ? revision
            : null;
}
