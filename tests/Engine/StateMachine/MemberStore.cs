using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The store of a member at a state version, with the tables t and u.</summary>
internal sealed class MemberStore : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly int _stateVersion;
    private readonly RowStoreOptions _options;
    private int _generation;

    public MemberStore(int stateVersion, RowStoreOptions? options = null)
    {
        (_stateVersion, _options) = (stateVersion, (options ?? new()) with { IndexesInBackground = false });
        Store = Open();
    }

    public string Folder => Path.Combine(_folder.Path, $"{_generation}");

    public RowStore Store { get; private set; }

    public string[] Apply(params byte[][] transactions)
    {
        ReadOnlyMemory<byte>[] all = [.. transactions.Select(static each => (ReadOnlyMemory<byte>)each)];
        var entry = EntryCodec.ComposeEntryForVersion(_stateVersion, new(1, 2), Store.Applied.Time + 1, all);
        return [.. Store.Apply(Store.Applied.Index + 1, 1, entry).Select(Describe)];
    }

    public string[] Rows()
    {
        using var view = Store.Read();
        var (tables, revision) = (new[] { "t", "u" }, view.Position.Revision);
        return [.. tables.SelectMany(table => view.Range(table, KeyRange.All, revision)).Select(Describe)];
    }

    /// <summary>The leases that are not left over, with their rows.</summary>
    public string[] Leases()
    {
        using var view = Store.Read();
        return
        [
            .. from lease in LeaseRecord.Range(view, KeyRange.All)
            let id = LeaseRecord.IdOf(lease.Key.Span)
            let rows = view.RowsOfLease(id).Select(static row => $"{row.Table}/{Text(row.Key)}")
            select $"{id}: {string.Join(' ', rows)}",
        ];
    }

    public void Restart()
    {
        Store.Flush();
        Store.Dispose();
        Store = Open();
    }

    public void RestartOnSnapshot()
    {
        _generation++;
        Store.Checkpoint(Folder);
        Restart();
    }

    public void Dispose()
    {
        Store.Dispose();
        _folder.Dispose();
    }

    private RowStore Open() => RowStore.Open(Folder, _options);
}
