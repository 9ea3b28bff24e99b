namespace RaftCluster.Replica;

/// <summary>A row as read from the device. Pass it to a later patch or delete, which uses it as its base.</summary>
/// <typeparam name="T">The app's type of the table's rows.</typeparam>
public sealed class ReplicaRow<T>
{
    private WrittenColumns? _written;

    internal ReplicaRow(string table, string key, T value, bool isPending, byte[] json)
    {
        Table = table;
        Key = key;
        Value = value;
        IsPending = isPending;
        Json = json;
    }

    /// <summary>The row's key.</summary>
    public string Key { get; }

    /// <summary>The cluster's row, with the columns of this device's own writes on top.</summary>
    public T Value { get; }

    /// <summary>Whether a write of this row still waits for the cluster's response.</summary>
    public bool IsPending { get; }

    internal string Table { get; }

    /// <summary>
    /// The columns that the app has already written with this row as the base, so that a further write does not
    /// conflict with them.
    /// </summary>
    internal WrittenColumns Written => LazyInitializer.EnsureInitialized(ref _written, () => new(Json));

    /// <summary>All columns, also those that the app's type does not know.</summary>
    internal byte[] Json { get; }
}
