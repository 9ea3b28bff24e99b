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
    private const string History = "--history";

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
        var columns = new Option<string[]>("--column")
        {
            Description = "Reverts only this column, and inserts and deletes no row. It may be repeated.",
            HelpName = "name",
        };
        var overwrite = new Option<bool>("--overwrite")
        {
            Description = "Also overwrites rows that were changed later. Rows that were created later are always kept.",
        };
        var keepWritten = new Option<bool>("--keep-written")
        {
            Description = "Leaves every row that was written after the end point, even if it kept the wrong values.",
        };
        var noPlaceholders = new Option<bool>("--no-placeholders")
        {
            Description = "Rejects rows that would need a temporary unique value. --keep-written implies it.",
        };
        var leased = new Option<bool>("--with-leased")
        {
            Description = "Also restores the rows that had a lease or a TTL, as permanent rows.",
        };
        var indexes = new Option<bool>("--with-indexes")
        {
            Description = "Also recreates the indexes that have since been dropped from a table that still exists.",
        };
        var untilRevision = new Option<long?>("--until-revision")
        {
            Description =
                "The last revision to undo. Reverts only the changes up to it, column by column, and deletes "
                + "the rows that they inserted.",
            HelpName = "revision",
        };
        var untilTime = new Option<DateTimeOffset?>("--until-time")
        {
            Description = "Like --until-revision, but with the time of the last change to undo.",
        };
        var yes = new Option<bool>("--yes") { Description = "Writes the rows. Without it, nothing changes." };
        var archive = new Option<string?>("--archive")
        {
            Description =
                "Reads the rows from a directory of scheduled backups or s3://BUCKET/PREFIX, not the history.",
            HelpName = "archive",
        };
        var scratch = new Option<string?>("--scratch")
        {
            Description =
                "The directory for a temporary full restore of --archive. Default: the system's temporary directory.",
            HelpName = "folder",
        };
        var command = new Command(
            "undo",
            "Restores a table or a key prefix to an earlier point in time, and keeps newer writes.\n\n"
                + "It only shows what it would do, until you add --yes. If it is interrupted, run it again."
        )
        {
            table,
            prefix,
            columns,
            overwrite,
            keepWritten,
            noPlaceholders,
            leased,
            indexes,
            yes,
            archive,
            scratch,
        };
        var archiveOptions = new ArchiveOptions(command, choosesFiles: true);
        var until = new MomentOptionsOf(command, untilRevision, untilTime);
        command.Validators.Add(result =>
        {
            if (result.Given(untilRevision) < 1)
            {
                result.AddError($"{untilRevision.Name} must be a revision of 1 or more.");
            }

            if (result.GetResult(table) is null && result.GetResult(prefix) is null)
            {
                result.AddError("Specify the rows with --table, --prefix or both.");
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
                result.AddError($"{ToRevision} must be a revision of 1 or more.");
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
            string[] only = [.. (parsed.GetValue(columns) ?? []).Distinct()];
            if (only is not [] && !plan.HasColumns)
            {
                return context.Fail(ExitCodes.Usage, "usage", "--column needs --table, because kv has no columns");
            }

            var run = new UndoRun(context, live, plan, writes: parsed.GetValue(yes), parsed.GetValue(indexes), only)
            {
                KeepsWritten = parsed.GetValue(keepWritten),
                // A repeated undo would take the write of a placeholder for a client's, and keep that row.
                ForbidsPlaceholders = parsed.GetValue(noPlaceholders) || parsed.GetValue(keepWritten),
            };
            DateTimeOffset? time = Measures.TryReadMoment(parsed.GetValue<string?>(ToTime) ?? "", out var at)
                ? at
                : null;
            var revision = ReadRevision(parsed.GetValue<string?>(ToRevision));
            var now = terminal.Time.GetUtcNow();
            var (endRevision, endTime) = (parsed.GetValue(untilRevision), parsed.GetValue(untilTime));
            RequireOrder(endTime < time || endRevision < revision);
            if (run.KeepsWritten && (!plan.KeepsExisting || (endRevision is null && endTime is null)))
            {
                var message = "--keep-written needs --until-revision or --until-time, and excludes --overwrite";
                return context.Fail(ExitCodes.Usage, "usage", message);
            }

            if ((endTime ?? time) > now + _clockTolerance)
            {
                var name = endTime is null ? ToTime : untilTime.Name;
                var message = $"{name} is in the future: it is {endTime ?? time:u}, and now is {now:u}";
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
                    ? await FromHistoryAsync(context, live, run, time, revision, until)
                    : context.Fail(ExitCodes.Usage, "usage", $"{unused} needs {archive.Name}");
            }

            string[] Without(params string[] names) =>
                [
                    ArchiveOptions.ToArgument(location),
                    .. archiveOptions.ToArguments(parsed).Where(word => !names.Contains(word.Split('=')[0])),
                ];

            Task<int> RestoreAsync(long? toRevision, DateTimeOffset? toTime, Func<UndoSource, Task<int>> read) =>
                ScratchNode.RunAsync(
                    context,
                    parsed.GetValue(scratch),
                    [
                        .. Without(ToTime, ToRevision),
                        toTime is null ? $"{ToRevision}={toRevision}" : $"{ToTime}={toTime:O}",
                    ],
                    run.Table,
                    async (restored, at) => await read(await run.OpenAsync(restored) with { RestoredTo = at })
                );

            if (endRevision is not null || endTime is not null)
            {
                // Both moments must be exact: from an earlier backup on, good writes would count as the mistake.
                return await RestoreAsync(
                    revision,
                    time,
                    before =>
                        RestoreAsync(endRevision, endTime, after => BetweenArchivesAsync(context, run, before, after))
                );
            }

            var reached = time is { } wanted
                ? await ScratchNode.LastMomentAsync(
                    context,
                    Without(ToTime, History, "--identity"),
                    parsed.GetValue<string?>(History),
                    wanted
                )
                : time;
            var note =
                reached < time
                    ? $"the archive does not cover the requested time, so the rows are read as of {reached:u}"
                    : null;
            return await RestoreAsync(revision, reached, before => run.RunAsync(before, after: null, note));
        }
    }

    private static async Task<int> BetweenArchivesAsync(
        CommandContext context,
        UndoRun run,
        UndoSource before,
        UndoSource after
    )
    {
        var first = await before.GetRevisionAsync(context.Cancellation);
        RequireOrder(await after.GetRevisionAsync(context.Cancellation) < first);
        return await run.RunAsync(before, after);
    }

    private static void RequireOrder(bool isReversed)
    {
        if (isReversed)
        {
            throw new ArgumentException(
                "The range to undo ends before it begins: --until-time or --until-revision must be later than "
                    + "--to-time or --to-revision."
            );
        }
    }

    private static async Task<int> FromHistoryAsync(
        CommandContext context,
        RaftClusterClient live,
        UndoRun run,
        DateTimeOffset? time,
        long? revision,
        MomentOptionsOf until
    )
    {
        try
        {
            revision ??= await live.Tables.GetRevisionAtAsync(time!.Value, context.Cancellation);
            var end = await until.RevisionAsync(context, live);
            RequireOrder(end < revision);
            return await run.RunAsync(
                await run.OpenAsync(live, revision),
                end is null ? null : await run.OpenAsync(live, end)
            );
        }
        catch (RaftClusterException old) when (old.Code is "compacted")
        {
            return context.Fail(
                ExitCodes.Rejected,
                old.Code,
                old.Message,
                "Use --archive to read the rows from backups."
            );
        }
    }

    private static long? ReadRevision(string? text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0
            ? revision
            : null;
}
