using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Reads and writes the system table <c>$placement</c>, which has each placed table's layout (the owners of its
/// partitions) under its name, and the settings that apply to all placed tables. Each write is conditional on the
/// revision that was read, so a lagging or deposed leader changes nothing.
/// </summary>
/// <param name="log">Proposes the writes; null on a node that never leads.</param>
internal sealed class PlacementRows(IStateMachine store, IPlacementLog? log)
{
    private const string Binary = "application/octet-stream";

    /// <summary>The <see cref="LayoutRow.Table"/> of a layout whose table was dropped.</summary>
    private const long DroppedTable = 0;

    /// <summary>The key of the settings' row. Every other key is the name of a placed table.</summary>
    private static readonly byte[] _settingsKey = "$members"u8.ToArray();

    public bool IsLeader => log?.IsLeader == true;

    /// <summary>
    /// Rises when any of these rows is written, or a table without a leader is defined or dropped. A cache of the rows
    /// is valid while it stays the same.
    /// </summary>
    public long Version => store.DefinitionsVersion;

    public static Operation Put(string table, TableLayout layout) =>
        new Operation.Put(SystemTables.Placement, Encoding.UTF8.GetBytes(table), layout.Encode(), Binary);

    /// <summary>
    /// A table's layout as of a revision; null when it has none. A row from before the table was created belonged to a
    /// dropped table of that name.
    /// </summary>
    public static TableLayout? Find(IRowReader rows, Table table, long revision) =>
        rows.Get(SystemTables.Placement, Encoding.UTF8.GetBytes(table.Name), revision) is { } row
        && row.Revision >= table.Created
            ? TableLayout.Read(row.Value.Span)
            : null;

    public PlacementSettings ReadSettings()
    {
        using var rows = store.Read();
        return rows.Get(SystemTables.Placement, _settingsKey, rows.Position.Revision) is { } row
            ? PlacementSettings.Read(row.Value, row.Revision)
            : PlacementSettings.None;
    }

    /// <summary>
    /// Reads the rows of all layouts. Dropping a table leaves its layout behind, until the leader finds it here and
    /// removes it.
    /// </summary>
    /// <param name="after">Leaves out the rows that were last written at or before this revision.</param>
    public List<LayoutRow> ReadLayouts(long after = 0)
    {
        using var rows = store.Read();
        var now = rows.Position.Revision;
        var found = new List<LayoutRow>();
        foreach (var row in rows.Range(SystemTables.Placement, KeyRange.All, now))
        {
            if (row.Revision > after && !row.Key.Span.SequenceEqual(_settingsKey))
            {
                // The layout's table was dropped if no table has its name, or only one that was created after it.
                var created = rows.Get(SystemTables.Tables, row.Key.Span, now)?.Created ?? DroppedTable;
                var tableId = created <= row.Revision ? created : DroppedTable;
                found.Add(new LayoutRow(row.Key.ToArray(), row.Revision, tableId, row.Value.ToArray()));
            }
        }

        return found;
    }

    /// <summary>
    /// Replaces a table's layout, unless that or the table's definition has changed since it was read.
    /// </summary>
    /// <returns>Whether that is committed.</returns>
    public async Task<bool> WriteAsync(Table table, LayoutRow before, TableLayout layout, CancellationToken stop)
    {
        var put = Put(table.Name, layout);
        var sameDefinition = new TableRequirement(table.Name, table.Revision);
        return IsDone(await ProposeAsync(before.Key, before.Revision, put, stop, sameDefinition));
    }

    public Task RemoveAsync(LayoutRow row, CancellationToken stop) =>
        ProposeAsync(row.Key, row.Revision, new Operation.Delete(SystemTables.Placement, row.Key), stop);

    /// <summary>Changes the settings, and retries if they were changed concurrently.</summary>
    /// <returns>The outcome of the proposal; null when nothing had to change.</returns>
    public async Task<Proposal?> ChangeSettingsAsync(
        Func<PlacementSettings, PlacementSettings> change,
        CancellationToken stop
    )
    {
        while (true)
        {
            var before = ReadSettings();
            var after = change(before).Encode();
            if (after.AsSpan().SequenceEqual(before.Encode()))
            {
                return null;
            }

            var put = new Operation.Put(SystemTables.Placement, _settingsKey, after, SystemTables.ContentType);
            var proposal = await ProposeAsync(_settingsKey, before.Revision, put, stop);

            // The entry was committed, but its condition on the row's revision failed.
            var wasChangedMeanwhile = proposal is Proposal.Done { Outcome: Outcome.Transacted { Succeeded: false } };
            if (!wasChangedMeanwhile)
            {
                return proposal;
            }
        }
    }

    /// <summary>Whether a proposal has changed its row: it is committed, and its condition held.</summary>
    public static bool IsDone(Proposal proposal) =>
        proposal is Proposal.Done { Outcome: Outcome.Transacted { Succeeded: true } };

    /// <summary>
    /// Proposes a change that applies only if the row still has <paramref name="revision"/>, where 0 means that it is
    /// absent, and if the tables in <paramref name="required"/> still have their definitions.
    /// </summary>
    private async Task<Proposal> ProposeAsync(
        byte[] key,
        long revision,
        Operation change,
        CancellationToken stop,
        params TableRequirement[] required
    )
    {
        // Condition.From returns null only for a precondition that accepts every row, and neither of these does.
        var when = revision == 0 ? Precondition.Absent : Precondition.RevisionIn(revision);
        var transaction = new Transaction(
            Requires: [.. required],
            If: [Condition.From(SystemTables.Placement, key, when)!],
            Then: [change],
            Else: []
        );
        if (log is null)
        {
            return new Proposal.NotLeader();
        }

        return await log.ProposeAsync(EntryCodec.EncodeTransaction(transaction), stop);
    }
}

/// <summary>A table's layout as it is stored in <c>$placement</c>.</summary>
/// <param name="Key">The table's name.</param>
/// <param name="Table">The table's id, which is the revision that created it; 0 if the table was dropped.</param>
internal sealed record LayoutRow(byte[] Key, long Revision, long Table, byte[] Value);
