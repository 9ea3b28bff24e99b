using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>A machine of a site. Its rows stay open through a crash, so it keeps all that it has applied.</summary>
internal sealed class SiteNode(SimulatedSite site, string name, string data)
{
    private int _emptied;

    public SimulatedSite Site => site;

    public string Data => data;

    public Member Member { get; } = new(name, new Uri($"http://{name}.invalid"), new PeerAddress($"{name}.invalid", 1));

    public RowStore Store { get; private set; } = Open(data);

    /// <summary>How far its clock is ahead.</summary>
    public TimeSpan Skew { get; set; } = site.Skew;

    /// <summary>Null while it is down.</summary>
    public SiteProcess? Process { get; set; }

    public bool IsRunning => Process is { Time.IsRunning: true };

    /// <summary>Its process starts again at this time, if it has ended.</summary>
    public TimeSpan DownUntil { get; set; }

    public TimeSpan LagsUntil { get; set; }

    /// <summary>The newest rows of a table.</summary>
    public List<Row> RowsOf(string table, KeyRange? keys = null)
    {
        using var rows = Store.Read();
        return [.. rows.Range(table, keys ?? KeyRange.All, rows.Position.Revision)];
    }

    /// <summary>Gives a node that is down the store with which its site's history begins.</summary>
    public void Empty()
    {
        Store.Abandon();
        Directory.Delete(data, recursive: true);

        // A killed process may still hold a view of the old store, and with it RocksDB's lock on that path.
        var folder = Directory.CreateDirectory(Path.Combine(data, $"disk{++_emptied}")).FullName;
        if (site.Backups.Restored is { } restored)
        {
            FolderCopy.Make(restored, folder);
        }

        Store = Open(folder);
    }

    public override string ToString() => name;

    private static RowStore Open(string folder) =>
        RowStore.Open(
            folder,
            new RowStoreOptions
            {
                BlockCacheBytes = 8 << 20,
                WriteBufferBytes = 8 << 20,
                IndexesInBackground = false,
            }
        );
}
