using System.Text;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Restores the records of subscriptions (the delivery position and the webhook's secrets, which are stored outside the
/// rows) while a backup's changes are replayed. An incremental backup has them only as of its end. A replay that stops
/// earlier must not use those: they would mark events as finished whose effects or dead letters are not restored.
/// </summary>
internal sealed class ProgressReplay(RowChanges changes)
{
    private static readonly byte[] _definitionsTable = Encoding.UTF8.GetBytes(SystemTables.Subscriptions);
    private static readonly byte[] _infoTable = Encoding.UTF8.GetBytes(SystemTables.SubscriptionInfo);

    // The subscriptions whose definition was written since the end of the last backup, and the revision that created
    // each. A lookup in the store would miss a definition that the running transaction has written.
    private readonly Dictionary<string, long> _redefined = [];

    /// <summary>Called for each row that the replay writes.</summary>
    public void OnWrite(byte[] table, byte[] key, ReadOnlySpan<byte> value, long created, long revision)
    {
        if (table.AsSpan().SequenceEqual(_definitionsTable))
        {
            OnDefined(Encoding.UTF8.GetString(key), created);
        }
        else if (table.AsSpan().SequenceEqual(_infoTable) && SubscriptionStart.NameOf(key) is { } name)
        {
            OnStarted(name, value, revision);
        }
    }

    /// <summary>Removes a subscription's secrets when it is defined anew: they may be for another receiver.</summary>
    private void OnDefined(string name, long created)
    {
        changes.SaveProgress(name, ProgressPart.Secrets, record: null);
        _redefined[name] = created;
    }

    /// <summary>Resets a subscription's position to where a row says that it was started, or rewound to.</summary>
    private void OnStarted(string name, ReadOnlySpan<byte> startRow, long revision)
    {
        if (!_redefined.TryGetValue(name, out var created))
        {
            created = changes.Find(_definitionsTable, Encoding.UTF8.GetBytes(name)).Created;
        }

        var start = SubscriptionStart.Read(startRow).ToProgress(cluster: 0);
        changes.SaveProgress(name, ProgressPart.Position, new ProgressRecord(created, revision, start.ToArray()));
    }

    /// <summary>Called for each row that the replay removes. A deleted subscription loses all its records.</summary>
    public void OnRemove(byte[] table, byte[] key)
    {
        if (!table.AsSpan().SequenceEqual(_definitionsTable))
        {
            return;
        }

        foreach (var part in ProgressRecord.Parts)
        {
            changes.SaveProgress(Encoding.UTF8.GetString(key), part, record: null);
        }
    }

    /// <summary>Stores a record from the backup's end, if it is valid at the replay's position.</summary>
    public void Store(byte[] name, ProgressPart part, ProgressRecord record, bool isAtEnd)
    {
        var definition = changes.Find(_definitionsTable, name);

        // Before the end, only secrets can be valid. They change only together with the definition's row, so they are
        // valid once the replay has reached the revision of that row which the record names (Written).
        var isValid = isAtEnd || (part == ProgressPart.Secrets && record.Written <= definition.Revision);

        // A subscription that was deleted and created again has the same name, but another creation revision.
        var isSameSubscription = definition.Created == record.Created;
        if (isValid && isSameSubscription)
        {
            changes.SaveProgress(Encoding.UTF8.GetString(name), part, record);
        }
    }

    /// <summary>Called at a backup's end, where the records of all subscriptions are known again.</summary>
    public void End() => _redefined.Clear();

    /// <summary>
    /// Called when the replay stops before the backup's end. If a subscription was redefined and no row records its
    /// start, it may have been rewound to any position, so its position becomes unknown.
    /// </summary>
    public void Stop()
    {
        foreach (var name in _redefined.Keys)
        {
            var row = changes.Find(_definitionsTable, Encoding.UTF8.GetBytes(name));
            if (row.Exists && !changes.Find(_infoTable, SubscriptionStart.KeyOf(name)).Exists)
            {
                var unknown = new ProgressRecord(row.Created, row.Revision, SubscriptionProgress.Unknown.ToArray());
                changes.SaveProgress(name, ProgressPart.Position, unknown);
            }
        }
    }
}
