using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

internal sealed class ChangeFilter
{
    /// <summary>The bookkeeping of subscriptions, which a reader gets only by naming it.</summary>
    private static readonly byte[][] _ofSubscriptions = NamesOf(SystemTables.SubscriptionInfo);

    /// <summary>
    /// The system tables whose keys begin with the name of a subscription, a table or a site, which a prefix matches
    /// only by accident. So a reader of all tables gets them only if it has no prefix.
    /// </summary>
    private static readonly byte[][] _keyedByName = NamesOf(
        SystemTables.Dead,
        SystemTables.Versions,
        SystemTables.Sites,
        SystemTables.Conflicts,
        SystemTables.Lineages,
        SystemTables.Staged
    );

    /// <summary>
    /// The system tables that only administrators may follow. A reader gets them only by naming them.
    /// </summary>
    private static readonly byte[][] _ofAdministrators = NamesOf(
        SystemTables.Issuers,
        SystemTables.Revoked,
        SystemTables.Dropped
    );

    private readonly byte _wantedOperationBits;

    /// <summary>Creates a filter for the changes that meet all conditions.</summary>
    /// <param name="table">The rows' table; null for every table.</param>
    /// <param name="prefix">What their keys begin with; empty for every key.</param>
    /// <param name="operations">The kinds of change; empty for all. Deletes include expiries.</param>
    public ChangeFilter(string? table = null, byte[]? prefix = null, params ReadOnlySpan<ChangeOperation> operations)
    {
        TableName = table;
        Table = table is null ? null : Encoding.UTF8.GetBytes(table);
        Prefix = prefix ?? [];
        foreach (var operation in operations)
        {
            _wantedOperationBits |= BitOf(operation);
            NamesExpiries |= operation == ChangeOperation.Expire;
            if (operation == ChangeOperation.Delete)
            {
                _wantedOperationBits |= BitOf(ChangeOperation.Expire);
            }
        }

        _wantedOperationBits = _wantedOperationBits == 0 ? byte.MaxValue : _wantedOperationBits;
    }

    /// <summary>The rows' table; null for every table.</summary>
    public string? TableName { get; }

    public byte[]? Table { get; }

    public byte[] Prefix { get; }

    /// <summary>Whether it asks for expiries as such, and not only as deletes.</summary>
    public bool NamesExpiries { get; }

    public bool WantsTable(ReadOnlySpan<byte> table) =>
        Table is null ? !(IsSystemTable(table) && IsHidden(table)) : table.SequenceEqual(Table);

    public bool Wants(ChangeOperation operation, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key) =>
        Wants(operation) && WantsTable(table) && key.StartsWith(Prefix);

    /// <summary>Whether a change of this kind is wanted, if its row is.</summary>
    public bool Wants(ChangeOperation operation) => (_wantedOperationBits & BitOf(operation)) != 0;

    /// <summary>Whether a system table is left out of "every table".</summary>
    private bool IsHidden(ReadOnlySpan<byte> table) =>
        IsAmong(table, _ofSubscriptions)
        || IsAmong(table, _ofAdministrators)
        || (Prefix.Length > 0 && IsAmong(table, _keyedByName));

    private static bool IsSystemTable(ReadOnlySpan<byte> table) => table is [(byte)'$', ..];

    private static bool IsAmong(ReadOnlySpan<byte> table, byte[][] names)
    {
        foreach (var name in names)
        {
            if (table.SequenceEqual(name))
            {
                return true;
            }
        }

        return false;
    }

    private static byte[][] NamesOf(params string[] tables) => Array.ConvertAll(tables, Encoding.UTF8.GetBytes);

    private static byte BitOf(ChangeOperation operation) => (byte)(1 << (int)operation);
}
