using System.CommandLine;
using System.CommandLine.Parsing;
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
        var alsoWritten = new Option<bool>("--also-written")
        {
            Description = "Also reverts the wrong values in rows that were written after the end point.",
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
            alsoWritten,
            leased,
            indexes,
            yes,
            archive,
            scratch,
        };
        var archiveOptions = new ArchiveOptions(command, terminal, choosesFiles: true);
        var until = new MomentOptionsOf(command, terminal, untilRevision, untilTime);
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

            if (ValidateStart(result.GetResult(ToTime), result.GetResult(ToRevision)) is { } error)
            {
                result.AddError(error);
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
            var arguments = archiveOptions
                .ToArguments(parsed)
                .Where(word => NameOf(word) is not (ToTime or ToRevision))
                .ToArray();
            var directory = parsed.GetValue(scratch);
            var request = new UndoRequest(
                plan,
                StartOf(parsed),
                new(parsed.GetValue(untilRevision), parsed.GetValue(untilTime))
            )
            {
                Only = [.. (parsed.GetValue(columns) ?? []).Distinct()],
                Writes = parsed.GetValue(yes),
                WithIndexes = parsed.GetValue(indexes),
                AlsoWritten = parsed.GetValue(alsoWritten),
                Archive = parsed.GetValue(archive),
                ArchiveOptions = [.. arguments.Select(NameOf), .. (string[])(directory is null ? [] : [scratch.Name])],
            };
            if (request.Validate(terminal.Time.GetUtcNow()) is var (message, hint))
            {
                return context.Fail(ExitCodes.Usage, "usage", message, hint);
            }

            return request.Archive is { } location
                ? await FromArchiveAsync(
                    context,
                    live,
                    request,
                    [ArchiveOptions.ToArgument(location), .. arguments],
                    directory
                )
                : await FromHistoryAsync(context, live, request, until);
        }
    }

    private static string? ValidateStart(SymbolResult? time, SymbolResult? revision) =>
        (time?.Tokens, revision?.Tokens) switch
        {
            (null, null) or (not null, not null) =>
                $"Specify one of {ToTime} and {ToRevision}: the last moment before the mistake.",
            (_, [var number]) when ReadRevision(number.Value) is null =>
                $"{ToRevision} must be a revision of 1 or more.",
            _ => null,
        };

    private static UndoMoment StartOf(ParseResult parsed) =>
        new(
            ReadRevision(parsed.GetValue<string?>(ToRevision)),
            Measures.TryReadMoment(parsed.GetValue<string?>(ToTime) ?? "", out var time) ? time : null
        );

    private static string NameOf(string argument) => argument.Split('=')[0];

    private static async Task<int> FromArchiveAsync(
        CommandContext context,
        RaftClusterClient live,
        UndoRequest request,
        string[] arguments,
        string? scratch
    )
    {
        var (run, start) = (new UndoRun(context, live, request), request.Start);
        if (request.End.IsGiven)
        {
            // Both moments must be exact: from an earlier backup on, good writes would count as the mistake.
            return await RestoreAsync(start, before => RestoreAsync(request.End, after => BetweenAsync(before, after)));
        }

        var reached = start.Time is { } wanted
            ? await ScratchNode.LastMomentAsync(
                context,
                [.. arguments.Where(word => NameOf(word) is not (History or "--identity"))],
                context.Parsed.GetValue<string?>(History),
                wanted
            )
            : start.Time;
        var note =
            reached < start.Time
                ? $"the archive does not cover the requested time, so the rows are read as of {reached:u}"
                : null;
        return await RestoreAsync(start with { Time = reached }, before => run.RunAsync(before, after: null, note));

        Task<int> RestoreAsync(UndoMoment to, Func<UndoSource, Task<int>> read) =>
            ScratchNode.RunAsync(
                context,
                scratch,
                [.. arguments, to.Time is null ? $"{ToRevision}={to.Revision}" : $"{ToTime}={to.Time:O}"],
                run.Table,
                async (restored, at) => await read(await run.OpenAsync(restored) with { RestoredTo = at })
            );

        async Task<int> BetweenAsync(UndoSource before, UndoSource after)
        {
            var first = await before.GetRevisionAsync(context.Cancellation);
            RequireOrder(await after.GetRevisionAsync(context.Cancellation) < first);
            return await run.RunAsync(before, after);
        }
    }

    private static void RequireOrder(bool isReversed)
    {
        if (isReversed)
        {
            throw new ArgumentException(UndoRequest.Reversed);
        }
    }

    private static async Task<int> FromHistoryAsync(
        CommandContext context,
        RaftClusterClient live,
        UndoRequest request,
        MomentOptionsOf until
    )
    {
        try
        {
            var run = new UndoRun(context, live, request);
            var revision =
                request.Start.Revision
                ?? await live.Tables.GetRevisionAtAsync(request.Start.Time!.Value, context.Cancellation);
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
