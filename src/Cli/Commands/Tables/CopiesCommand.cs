using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl table copies</c> and <c>compare</c>: show and repair the replicas of a table without a leader.
/// </summary>
internal static class CopiesCommand
{
    /// <summary>How long to let writes in flight reach the replicas before checking again.</summary>
    private static readonly TimeSpan _settling = TimeSpan.FromSeconds(2);

    internal static Command Show(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("copies", "Shows what each node has of a table without a leader.") { name };
        command.SetAction(CommandContext.ClientAction(terminal, globals, async (context, client) =>
        {
            var table = context.Parsed.GetRequiredValue(name);
            var first = await client.Tables.GetCopiesAsync(table, context.Cancellation);
            var copies = first;
            if (Differ(first.Copies, static copy => copy.Hash))
            {
                await Task.Delay(_settling, terminal.Time, context.Cancellation);
                copies = await client.Tables.GetCopiesAsync(table, context.Cancellation);
            }

            var list = new ListOutput(context, "replicas", "node", "replica");
            foreach (var copy in copies.Copies)
            {
                if (context.Json)
                {
                    await terminal.Out.WriteLineAsync(JsonSerializer.Serialize(copy, CliJson.Readable.TableCopy));
                }
                else
                {
                    list.Add([copy.Node, Say(copy) + (copy.Strays > 0 ? $", {copy.Strays} strays" : "")]);
                }
            }

            list.End();
            var code = await JudgeAsync(terminal, table, first.Copies, copies.Copies);
            return copies.Copies.All(copy => copy.Answers) ? code : ExitCodes.Unavailable;
        }));
        return command;
    }

    internal static Command Compare(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var acceptsLoss = new Option<bool>("--accept-loss")
        {
            Description = "Declares the replicas complete afterwards. Use it when a majority of the disks were lost: writes that only those had are gone.",
        };
        var command = new Command(
            "compare", "Compares a node's replica of a table without a leader with the others, and repairs the differences. Nodes do this automatically once an hour.")
        {
            name, acceptsLoss,
        };
        command.SetAction(CommandContext.ClientAction(terminal, globals, async (context, client) =>
        {
            var table = context.Parsed.GetRequiredValue(name);
            var comparing = context.Parsed.GetValue(acceptsLoss)
                ? client.Tables.AcceptLossAsync(table, context.Cancellation)
                : client.Tables.CompareAsync(table, context.Cancellation);
            var compared = await new ProgressLine(terminal).WhileAsync(comparing, static () => "comparing replicas");
            var list = new ListOutput(context, "other replicas", "nodes", "result");
            foreach (var copy in compared.Compared)
            {
                if (context.Json)
                {
                    await terminal.Out.WriteLineAsync(JsonSerializer.Serialize(copy, CliJson.Readable.ComparedCopy));
                    continue;
                }

                var counts = $"{copy.Rows} rows, {copy.Fetched} fetched, {copy.Sent} sent";
                list.Add([$"{compared.Node} and {copy.Node}", copy.Whole ? counts : $"not finished, {counts}"]);
            }

            list.End();
            if (context.Parsed.GetValue(acceptsLoss))
            {
                await terminal.Error.WriteLineAsync(
                    "Writes that only the lost disks had are gone, so rows whose deletes only they had are back. "
                    + "A disk that returns sets its rows aside, and 'raftctl doctor' names the file.");
            }

            return compared.Compared.All(copy => copy.Whole) ? ExitCodes.Ok : ExitCodes.Unavailable;
        }));
        return command;
    }

    /// <summary>
    /// Reports replicas that differ. That is a failure only if neither ongoing writes nor a tombstone sweep can explain
    /// it.
    /// </summary>
    private static async Task<int> JudgeAsync(
        Terminal terminal, string table, IReadOnlyList<TableCopy> before, IReadOnlyList<TableCopy> now)
    {
        if (!Differ(now, static copy => copy.Hash))
        {
            return ExitCodes.Ok;
        }

        var code = ExitCodes.ReplicasDiffer;
var why = "and none of them is changing";
        if (!before.Select(static copy => copy.Hash).SequenceEqual(now.Select(static copy => copy.Hash)))
        {
            code = ExitCodes.Ok;
why = "but they are changing, so writes on their way may be the cause";
        }
        else if (!Differ(now, static copy => copy.Rows) && Differ(now, static copy => copy.Deleted))
        {
            code = ExitCodes.Ok;
why = "but removed rows that only some remember may be the cause";
        }

        await terminal.Error.WriteLineAsync(
            $"The replicas differ, {why}. 'raftctl table compare {table}' finds and repairs what a replica lacks.");
        return code;
    }

    /// <summary>
    /// Whether the responding replicas differ in a property. Replicas of a placed table always do, and are ignored.
    /// </summary>
    private static bool Differ<T>(IReadOnlyList<TableCopy> copies, Func<TableCopy, T> part) =>
        copies.Where(static copy => copy is { Answers: true, Strays: null }).DistinctBy(part).Count() > 1;

    private static string Say(TableCopy copy) => copy.Answers
        ? string.Create(
            CultureInfo.InvariantCulture,
            $"{copy.Rows} rows, {copy.Deleted} removed{HashOf(copy)}"
            + $"{(copy.Complete == false ? ", is being filled by the other nodes" : "")}"
            + $"{(copy.Waiting > 0 ? $", {copy.Waiting} on their way" : "")}")
        : string.Create(CultureInfo.InvariantCulture, $"does not respond{(copy.Waiting > 0 ? $", {copy.Waiting} rows wait for it" : "")}");

    /// <summary>The members of a placed table have different rows, so their hashes say nothing.</summary>
    private static string HashOf(TableCopy copy) => copy.Strays is null ? $", hash {copy.Hash}" : "";

    private static Argument<string> Name() => new("name") { Description = "The table's name." };
}
