using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl table copies</c> and <c>compare</c>: show and repair the replicas of a table without a leader.
/// </summary>
internal static class ReplicasCommand
{
    /// <summary>How long to let writes in flight reach the replicas before checking again.</summary>
    private static readonly TimeSpan _settling = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The command <c>copies</c>. If the replicas differ, it reads them a second time, to see whether they are still
    /// changing.
    /// </summary>
    internal static Command Show(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var command = new Command("copies", "Shows the state of each node's replica of a leaderless table.") { name };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    var first = await client.Tables.GetCopiesAsync(table, context.Cancellation);
                    var replicas = first;
                    if (Differ(first.Copies, static replica => replica.Hash))
                    {
                        await context.DelayAsync(_settling);
                        replicas = await client.Tables.GetCopiesAsync(table, context.Cancellation);
                    }

                    var list = new ListOutput(context, "replicas", "node", "replica");
                    foreach (var replica in replicas.Copies)
                    {
                        if (context.Json)
                        {
                            await context.PrintJsonAsync(replica, CliJson.Readable.TableCopy);
                        }
                        else
                        {
                            list.Add([
                                replica.Node,
                                Describe(replica) + (replica.Strays > 0 ? $", {replica.Strays} strays" : ""),
                            ]);
                        }
                    }

                    list.End();
                    var code = await ReportDifferencesAsync(terminal, table, first.Copies, replicas.Copies);
                    return replicas.Copies.All(replica => replica.Answers) ? code : ExitCodes.Unavailable;
                }
            )
        );
        return command;
    }

    /// <summary>
    /// The command <c>compare</c>. It fails unless the comparison with every other replica was finished (<c>Whole</c>),
    /// or its loss was accepted.
    /// </summary>
    internal static Command Compare(Terminal terminal, GlobalOptions globals)
    {
        var name = Name();
        var acceptsLoss = new Option<bool>("--accept-loss")
        {
            Description =
                "Declares the replicas complete afterwards. Use it when a majority of the disks were lost: "
                + "writes that only those had are gone.",
        };
        var command = new Command(
            "compare",
            "Compares a node's replica of a leaderless table with the others, and repairs the differences. "
                + "Nodes do this automatically once an hour."
        )
        {
            name,
            acceptsLoss,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var table = context.Parsed.GetRequiredValue(name);
                    var comparing = context.Parsed.GetValue(acceptsLoss)
                        ? client.Tables.AcceptLossAsync(table, context.Cancellation)
                        : client.Tables.CompareAsync(table, context.Cancellation);
                    var compared = await new ProgressLine(terminal).WhileAsync(
                        comparing,
                        static () => "comparing replicas"
                    );
                    var list = new ListOutput(context, "other replicas", "nodes", "result");
                    foreach (var replica in compared.Compared)
                    {
                        if (context.Json)
                        {
                            await context.PrintJsonAsync(replica, CliJson.Readable.ComparedCopy);
                            continue;
                        }

                        var counts = $"{replica.Rows} rows, {replica.Fetched} fetched, {replica.Sent} sent";
                        list.Add([
                            $"{compared.Node} and {replica.Node}",
                            replica.Whole ? counts : $"not finished, {counts}",
                        ]);
                    }

                    list.End();
                    var unfinished = compared
                        .Compared.Where(replica => !replica.Whole)
                        .Select(replica => replica.Node)
                        .ToHashSet();
                    if (context.Parsed.GetValue(acceptsLoss))
                    {
                        await terminal.Error.WriteLineAsync(
                            "Writes that only the lost disks had are gone, and rows that were deleted only on "
                                + "those disks reappear. If a lost disk returns, its rows are quarantined in a file, "
                                + "which 'raftctl doctor' shows."
                        );
                        if (unfinished.Count > 0)
                        {
                            unfinished.ExceptWith(
                                AbandonedOf(await client.Tables.GetCopiesAsync(table, context.Cancellation))
                            );
                        }
                    }

                    return unfinished.Count == 0 ? ExitCodes.Ok : ExitCodes.Unavailable;
                }
            )
        );
        return command;
    }

    /// <summary>
    /// The members that a table does without once their loss is accepted. A sharded table, which has <c>Strays</c>,
    /// still needs them until its other partitions have moved.
    /// </summary>
    private static IEnumerable<string> AbandonedOf(TableCopies replicas) =>
        replicas.Copies.Any(static replica => replica.Strays is not null)
            ? []
            : replicas.Copies.Where(static replica => !replica.Answers).Select(static replica => replica.Node);

    /// <summary>
    /// Reports replicas that differ. That is a failure only if neither ongoing writes nor a tombstone sweep can explain
    /// it.
    /// </summary>
    private static async Task<int> ReportDifferencesAsync(
        Terminal terminal,
        string table,
        IReadOnlyList<TableCopy> before,
        IReadOnlyList<TableCopy> now
    )
    {
        if (!Differ(now, static replica => replica.Hash))
        {
            return ExitCodes.Ok;
        }

        var code = ExitCodes.ReplicasDiffer;
        var why = "and none of them is changing";
        if (!before.Select(static replica => replica.Hash).SequenceEqual(now.Select(static replica => replica.Hash)))
        {
            code = ExitCodes.Ok;
            why = "but they are changing, so writes in flight may be the cause";
        }
        else if (!Differ(now, static replica => replica.Rows) && Differ(now, static replica => replica.Deleted))
        {
            // The replicas have the same number of rows, and differ in the number of tombstones.
            code = ExitCodes.Ok;
            why = "but tombstones that only some replicas still have may be the cause";
        }

        await terminal.Error.WriteLineAsync(
            $"The replicas differ, {why}. 'raftctl table compare {table}' finds and repairs what a replica lacks."
        );
        return code;
    }

    /// <summary>
    /// Whether the responding replicas differ in a property. The replicas of a placed table are ignored, because each
    /// member stores other partitions. They are recognized by <c>Strays</c>, the number of rows that a member holds for
    /// other members, which only they report.
    /// </summary>
    private static bool Differ<T>(IReadOnlyList<TableCopy> replicas, Func<TableCopy, T> part) =>
        replicas.Where(static replica => replica is { Answers: true, Strays: null }).DistinctBy(part).Count() > 1;

    /// <summary>
    /// Describes a replica. <c>Answers</c> is whether its node has responded, and <c>Waiting</c> counts the rows that
    /// the queried node has yet to deliver to it.
    /// </summary>
    private static string Describe(TableCopy replica) =>
        replica.Answers
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"{replica.Rows} rows, {replica.Deleted} removed{HashOf(replica)}"
                    + $"{(replica.Complete == false ? ", is being filled by the other nodes" : "")}"
                    + $"{(replica.Waiting > 0 ? $", {replica.Waiting} on their way" : "")}"
            )
            : string.Create(
                CultureInfo.InvariantCulture,
                $"does not respond{(replica.Waiting > 0 ? $", {replica.Waiting} rows wait for it" : "")}"
            );

    /// <summary>The members of a placed table have different rows, so their hashes say nothing.</summary>
    private static string HashOf(TableCopy replica) => replica.Strays is null ? $", hash {replica.Hash}" : "";

    private static Argument<string> Name() => new("name") { Description = "The table's name." };
}
