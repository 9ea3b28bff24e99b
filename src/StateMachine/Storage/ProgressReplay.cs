using System.Text;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Restores the records of subscriptions. An increment has them only as they were at its end. A replay that stops
/// earlier must not take them: they would count events as finished whose work, or whose dead letters, it has undone.
/// </summary>
/// <param name="changes">The store.</param>
internal sealed class ProgressReplay(RowChanges changes)
{
    private static readonly byte[] _definitions = Encoding.UTF8.GetBytes(SystemTables.Subscriptions);
    private static readonly byte[] _info = Encoding.UTF8.GetBytes(SystemTables.SubscriptionInfo);

    private readonly HashSet<string> _redefined = [];

    /// <summary>Follows a row that the replay has written.</summary>
    public void OnWrite(byte[] table, byte[] key, ReadOnlySpan<byte> value, long revision)
    {
        if (table.AsSpan().SequenceEqual(_definitions))
        {
            // The old secrets may be for another receiver.
            var name = Encoding.UTF8.GetString(key);
            changes.SaveProgress(name, ProgressPart.Secrets, record: null);
            _ = _redefined.Add(name);
        }
        else if (table.AsSpan().SequenceEqual(_info) && SubscriptionStart.NameOf(key) is { } name)
        {
            var created = changes.Find(_definitions, Encoding.UTF8.GetBytes(name)).Created;
            var start = SubscriptionStart.Read(value).ToProgress(cluster: 0);
            changes.SaveProgress(name, ProgressPart.Position, new ProgressRecord(created, revision, start.ToArray()));
        }
    }

    /// <summary>Follows a row that the replay has removed.</summary>
    public void OnRemove(byte[] table, byte[] key)
    {
        foreach (var part in table.AsSpan().SequenceEqual(_definitions) ? ProgressRecord.Parts : [])
        {
            changes.SaveProgress(Encoding.UTF8.GetString(key), part, record: null);
        }
    }

    /// <summary>Takes a record from the increment's end, if it holds where the replay stands.</summary>
    public void Keep(byte[] name, ProgressPart part, ProgressRecord record, bool isAtEnd)
    {
        // Secrets change only together with the definition's row.
        var row = changes.Find(_definitions, name);
        var holds = isAtEnd || (part == ProgressPart.Secrets && record.Written <= row.Revision);
        if (holds && row.Created == record.Created)
        {
            changes.SaveProgress(Encoding.UTF8.GetString(name), part, record);
        }
    }

    /// <summary>
    /// The replay stops before the increment's end. Where no row tells a subscription's starts, a write of its
    /// definition may have been a replay from anywhere.
    /// </summary>
    public void Stop()
    {
        foreach (var name in _redefined)
        {
            var row = changes.Find(_definitions, Encoding.UTF8.GetBytes(name));
            if (row.Exists && !changes.Find(_info, SubscriptionStart.KeyOf(name)).Exists)
            {
                var unknown = new ProgressRecord(row.Created, row.Revision, SubscriptionProgress.Unknown.ToArray());
                changes.SaveProgress(name, ProgressPart.Position, unknown);
            }
        }
    }
}
