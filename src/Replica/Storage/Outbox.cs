using System.Security.Cryptography;

namespace RaftCluster.Replica.Storage;

/// <summary>A write to which the cluster has not responded yet.</summary>
/// <param name="Seq">Its sequence number in the outbox.</param>
/// <param name="Id">Its random id.</param>
/// <param name="Wins">Whether it also replaces values that this device had not seen.</param>
/// <param name="Count">How many rows it changes.</param>
/// <param name="Rows">Its changes, as JSON.</param>
internal sealed record PendingWrite(long Seq, string Id, bool Wins, int Count, byte[] Rows);

/// <summary>The values of the column <c>writes.state</c>. They are strings, so that the SQL stays constant.</summary>
internal static class WriteState
{
    public const string Pending = "0";
    public const string Applied = "1";
    public const string Rejected = "2";
}

/// <summary>
/// The queue of the device's writes, in the SQLite table <c>writes</c>. The app's write is added as pending, and is
/// later packed into an upload. The cluster's response marks it as applied or rejected. A rejected write stays until
/// the app retries or discards it.
/// </summary>
/// <param name="file">The device's file.</param>
/// <param name="edits">The changes of those writes, which the device shows on top of the cluster's rows.</param>
internal sealed class Outbox(SqliteFile file, LocalEdits edits)
{
    /// <summary>The maximum number of row changes in an upload, and so in one write.</summary>
    public const int MaxRows = 1000;

    /// <summary>The maximum size of an upload, in bytes.</summary>
    public const int MaxUploadLength = 4 << 20;

    /// <summary>An upper bound on the JSON overhead of an upload, and of each write in it.</summary>
    public const int Envelope = 128;

    /// <summary>The maximum bytes of a write's changes, so that it fits in an upload by itself.</summary>
    public const int MaxWriteLength = MaxUploadLength - (2 * Envelope);

    // The number of pending writes inside the open SQLite transaction, and as of the last commit.
    private int _uncommittedPending;
    private volatile int _pending;

    /// <summary>How many writes are pending, as of the last commit. Any thread may read it.</summary>
    public int Pending => _pending;

    /// <summary>The sequence number of the newest stored write; 0 if there is none.</summary>
    public long Newest => file.Value("SELECT max(seq) FROM writes") as long? ?? 0;

    /// <summary>Counts the pending writes in the file. This reads them all, so changes adjust the count.</summary>
    public void Count() =>
        _uncommittedPending = (int)(long)file.Value($"SELECT count(*) FROM writes WHERE state = {WriteState.Pending}")!;

    /// <summary>Shows the count to other threads. Called once the SQLite transaction is committed.</summary>
    public void PublishCount() => _pending = _uncommittedPending;

    /// <summary>Whether a write with this sequence number or a lower one is still pending.</summary>
    public bool HasPendingUpTo(long write) =>
        // Two queries, so that both can use the index on (state, upload): the first finds the writes that are in no
        // upload, and the second those of the upload that awaits its response.
        file.Value(
            $"""
            SELECT 1 FROM writes WHERE state = {WriteState.Pending} AND upload IS NULL AND seq <= $1
            UNION ALL SELECT 1 FROM writes WHERE state = {WriteState.Pending} AND upload IS NOT NULL AND seq <= $1
            """,
            write
        )
            is not null;

    /// <summary>
    /// Queues a write, and shows its changes in the local rows. <paramref name="rows"/> is the same changes as JSON.
    /// </summary>
    public void Add(List<ReplicaChange> changes, byte[] rows, bool wins)
    {
        var write = (long)
            file.Value(
                "INSERT INTO writes(id, wins, count, state, rows) "
                    + $"VALUES ($1, $2, $3, {WriteState.Pending}, $4) RETURNING seq",
                RandomNumberGenerator.GetHexString(16, lowercase: true),
                wins,
                changes.Count,
                rows
            )!;
        changes.ForEach(change => edits.Add(write, change));
        _uncommittedPending++;
    }

    /// <summary>The pending writes that are in no upload, oldest first.</summary>
    public IEnumerable<PendingWrite> Unsent() =>
        file.Query(
                "SELECT seq, id, wins, count, rows FROM writes "
                    + $"WHERE state = {WriteState.Pending} AND upload IS NULL ORDER BY seq"
            )
            .Select(static row => new PendingWrite(
                row.GetInt64(0),
                row.GetString(1),
                row.GetBoolean(2),
                row.GetInt32(3),
                (byte[])row[4]
            ));

    public void Confirm(long upload) =>
        _uncommittedPending -= file.Run(
            $"UPDATE writes SET state = {WriteState.Applied} WHERE state = {WriteState.Pending} AND upload = $1",
            upload
        );

    /// <summary>Marks writes as rejected, and removes their edits from the rows.</summary>
    public void Reject(List<(long Write, Rejection Why)> writes)
    {
        foreach (var (write, why) in writes)
        {
            // After a restore, applied writes are rejected too, and those do not count as pending (state 0).
            var wasPending = file.Value("SELECT state FROM writes WHERE seq = $1", write) is 0L;
            _uncommittedPending -= wasPending ? 1 : 0;
            file.Run(
                $"UPDATE writes SET state = {WriteState.Rejected}, upload = NULL, refusal = $2 WHERE seq = $1",
                write,
                why.ToBytes()
            );
        }

        edits.Drop(writes.Select(static one => one.Write));
    }

    public List<(long Write, Rejection Why, List<ReplicaChange> Changes)> Rejected() =>
        [
            .. file.Query($"SELECT seq, refusal, rows FROM writes WHERE state = {WriteState.Rejected} ORDER BY seq")
                .Select(static row =>
                {
                    using var why = RowJson.Parse((byte[])row[1]);
                    return (row.GetInt64(0), Rejection.Read(why.RootElement), ReplicaChange.FromJson((byte[])row[2]));
                }),
        ];

    /// <summary>Queues a rejected write again, as a new one.</summary>
    public void Retry(long write, bool wins)
    {
        if (Discard(write) is { } rows)
        {
            Add(ReplicaChange.FromJson(rows), rows, wins);
        }
    }

    /// <summary>Deletes a rejected write.</summary>
    /// <returns>The write's rows; null if it is gone already.</returns>
    public byte[]? Discard(long write) =>
        file.Value($"DELETE FROM writes WHERE seq = $1 AND state = {WriteState.Rejected} RETURNING rows", write)
        as byte[];
}
