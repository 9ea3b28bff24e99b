using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>Puts, deletes, reads and lists rows at any node, and has every read judged.</summary>
internal sealed class Clients(SimulatedCluster cluster, World world)
{
    /// <summary>Half of the requests meet in so many rows. The other rows rest long enough to be swept.</summary>
    private const int HotRows = 2;

    private readonly double _maxPauseMs = world.Pick<double>([150, 400]);

    /// <summary>The share of writes to a table with versions that read nothing first.</summary>
    private readonly double _blindShare = world.Pick<double>([0.1, 0.5]);
    private int _values;

    /// <summary>How many writes were acknowledged.</summary>
    public int Written { get; private set; }

    /// <summary>Sends requests for ever. It waits for none, or each fault would soon stop the load.</summary>
    public async Task RunAsync()
    {
        while (true)
        {
            await world.DelayAsync(1, _maxPauseMs);
            world.Start(() => cluster.RequestAsync(SendOneAsync));
        }
    }

    /// <summary>Reads all rows while the replicas are equal. Every promise covers those reads.</summary>
    public async Task AuditAsync()
    {
        foreach (var table in cluster.Tables)
        {
            await Task.WhenAll(
                table.Rows.Select(async row =>
                {
                    row.NoteEqualReplicas();
                    for (var tries = 1; await ReadAsync(table, row, isAudit: true) is null; tries++)
                    {
                        world.Require(tries < 50, $"{table.Name}/{row.Key} can't be read, although no fault is left");
                        await world.DelayAsync(100, 500);
                    }
                })
            );
        }
    }

    /// <summary>Writes a value, or deletes the row for null.</summary>
    public async Task WriteAsync(SimulatedTable table, RowHistory row, string? value, RowOutcome.Found? read = null)
    {
        if (PickNode(table) is not var (process, known))
        {
            return;
        }

        var write = new RowWrite(value, world.Now) { Replaces = ValuesOf(read) };
        var wanted = new RequestedWrite { Context = read?.Context };
        if (value is not null)
        {
            wanted = wanted with { Value = Encoding.UTF8.GetBytes(value) };
        }

        row.Add(write);
        var outcome = await process.ServeAsync(token =>
            process.Node.Rows.WriteAsync(known, row.KeyBytes, wanted, table.Options, token).AsTask()
        );
        write.EndedAt = world.Now;
        RequireExplainedByFaults(table, row, outcome);
        if (outcome is RowOutcome.Written or RowOutcome.Removed or RowOutcome.Absent)
        {
            write.AcknowledgedAt = world.Now;
            Written++;
        }
        else
        {
            write.IsRejected = outcome is not (null or RowOutcome.Unconfirmed);
        }

        var request = $"{(value is null ? "deletes" : $"puts {value}")} over [{string.Join(' ', write.Replaces)}]";
        Record(row, process, write.Start, $"{request}: {outcome?.GetType().Name ?? "no response"}");
        cluster.Quorums.Check(table, row);
    }

    private static string ValueOf(RowView row) => Encoding.UTF8.GetString(row.Value.Span);

    private static string[] ValuesOf(RowOutcome? read) =>
        read is RowOutcome.Found found ? [.. found.Versions.Select(ValueOf)] : [];

    private async Task SendOneAsync()
    {
        var table = world.Pick(cluster.Tables);
        var row = table.Rows[world.Random.Next(world.Chance(0.5) ? HotRows : table.Rows.Length)];
        var kind = world.Random.Next(100);
        if (kind < 5 && !table.KeepsVersions)
        {
            await ListAsync(table);
        }
        else if (kind < 50)
        {
            await ReadAsync(table, row, isAudit: false);
        }
        else if (!table.KeepsVersions)
        {
            await WriteAsync(table, row, kind < 80 ? $"{++_values}" : null);
        }
        else
        {
            // A delete without a context removes a version that its client may not know, so none is sent.
            var read = world.Chance(_blindShare)
                ? null
                : await ReadAsync(table, row, isAudit: false) as RowOutcome.Found;
            await WriteAsync(table, row, kind < 80 || read is null ? $"{++_values}" : null, read);
        }
    }

    /// <returns>Null when the read has failed.</returns>
    private async Task<RowOutcome?> ReadAsync(SimulatedTable table, RowHistory row, bool isAudit)
    {
        if (PickNode(table) is not var (process, known))
        {
            return null;
        }

        var (start, wasCovered) = (world.Now, IsCovered(table));
        var options = isAudit ? default : table.Options;
        var outcome = await process.ServeAsync(token =>
            process.Node.Rows.ReadAsync(known, row.KeyBytes, options, token).AsTask()
        );
        RequireExplainedByFaults(table, row, outcome);
        if (outcome is not (RowOutcome.Found or RowOutcome.Absent))
        {
            Record(row, process, start, $"reads: {outcome?.GetType().Name ?? "no response"}");
            return null;
        }

        var shown = ValuesOf(outcome);
        Record(row, process, start, $"reads [{string.Join(' ', shown)}]");
        Judge(table, row, "read", row.Judge(shown, start, isAudit || (wasCovered && IsCovered(table))));
        if (table is { Promise: Promise.Majority, KeepsVersions: false })
        {
            row.NoteShown(shown.FirstOrDefault(), start, world.Now);
        }

        return outcome;
    }

    /// <summary>A list repairs nothing, so later reads need not show what it has shown.</summary>
    private async Task ListAsync(SimulatedTable table)
    {
        if (PickNode(table) is not var (process, known))
        {
            return;
        }

        var (start, wasCovered) = (world.Now, IsCovered(table));
        var page = await process.ServeAsync(async token =>
            (await process.Node.Pages.ReadAsync(known, KeyRange.All, descending: false, table.Options, token)).Page
        );
        foreach (var row in page is { Rest: null } ? table.Rows : [])
        {
            string[] shown =
            [
                .. page!.Rows.Where(one => one.Key.SequenceEqual(row.KeyBytes)).Select(one => ValueOf(one.Row)),
            ];
            Record(row, process, start, $"lists [{string.Join(' ', shown)}]");
            Judge(table, row, "list", row.Judge(shown, start, wasCovered && IsCovered(table)));
        }
    }

    /// <summary>A voter that has not heard of its demotion is a known issue of r=1.</summary>
    private bool IsCovered(SimulatedTable table) =>
        table.Promise is Promise.Majority or Promise.ReadAll
        || (table.Promise == Promise.WriteAll && (table.Copies > 0 || !cluster.Log.HasUnawareLearner));

    private (NodeProcess Process, Table Table)? PickNode(SimulatedTable table) =>
        world.Pick(cluster.Members).Process is { Time.HasEnded: false, IsStopping: false } process
        && process.Node.Tables.FindLeaderless(table.Name) is { } known
            ? (process, known)
            : null;

    private void Record(RowHistory row, NodeProcess process, TimeSpan start, string what)
    {
        row.Lines.Add($"{World.Show(start)} to {World.Show(world.Now)} {process.Host} {what}");
        world.Record(row.Lines[^1]);
    }

    /// <summary>No fault damages a record, and each context comes from a read of its row.</summary>
    private void RequireExplainedByFaults(SimulatedTable table, RowHistory row, RowOutcome? outcome)
    {
        if (outcome is RowOutcome.Unreadable or RowOutcome.WrongContext)
        {
            Judge(table, row, "request", $"gets {outcome.GetType().Name}");
        }
    }

    private void Judge(SimulatedTable table, RowHistory row, string request, string? wrong)
    {
        if (wrong is not null)
        {
            world.Fail($"a {request} of {row.Key} in {table} {wrong}\n{string.Join('\n', row.Lines.TakeLast(30))}");
        }
    }
}
