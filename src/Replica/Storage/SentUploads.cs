using RaftCluster.Client;

namespace RaftCluster.Replica.Storage;

/// <summary>The last upload that a cluster has of a device id.</summary>
/// <param name="Number">Its number; 0 for none.</param>
/// <param name="Hash">The hash of its bytes; null for none.</param>
internal readonly record struct LastUpload(long Number, string? Hash);

/// <summary>
/// Packs the device's pending writes into numbered uploads. It remembers acknowledged uploads for seven days, to find
/// out which writes a restored cluster has lost. A device id is "out of step" if the cluster's last upload of that id
/// is not the one that this file expects.
/// </summary>
/// <remarks>
/// In the SQLite table <c>writes</c>, <c>upload</c> is the <c>seq</c> of the write's upload, or NULL until it is
/// packed. In <c>uploads</c>, <c>answered</c> is the time of the response in seconds since 1970, or NULL for the one
/// upload that is still open.
/// <para>
/// The uploader takes an upload with <see cref="Next"/>, sends it, and records how it ended. For example, uploads 1 to
/// 7 were acknowledged, and the cluster is restored to a backup that has up to 5. <see cref="Reconcile"/> then rejects
/// the writes of 6 and 7, so that the app can retry them, and the device continues under a new id.
/// </para>
/// </remarks>
internal sealed class SentUploads(
    SqliteFile file,
    DeviceState device,
    Outbox outbox,
    LocalEdits edits,
    ClusterRows downloaded
)
{
    private static readonly TimeSpan _retention = TimeSpan.FromDays(7);

    /// <summary>Whether the open upload was certainly never applied. That is unknown after a restart.</summary>
    public bool IsOpenUnapplied { get; set; }

    /// <summary>A restored site can get its lost writes back from the other sites.</summary>
    private bool IsAtSite => SessionTracker.IsSiteTokens(device.History ?? "");

    /// <summary>Returns the device ids under which the retained uploads were sent.</summary>
    public List<string> DeviceIds() =>
        [.. file.Query("SELECT DISTINCT device FROM uploads").Select(static row => row.GetString(0))];

    /// <summary>
    /// The device's first upload, unless that is sent or packed already. It is empty, because a cluster that has
    /// forgotten the device accepts the number 1 again. Its bytes never differ, so only its response is stored.
    /// </summary>
    public OpenUpload? First() =>
        device.Number == 0 && FindOpen() is null
            ? new OpenUpload(Seq: 0, device.Id, Number: 1, Writes: 0, OpenUpload.BodyOf(device.Id, 1, []))
            : null;

    /// <summary>The upload that lacks a response, or else a new one; null if no write is pending.</summary>
    public OpenUpload? Next(int maxWrites, int maxBytes) => FindOpen() ?? Pack(maxWrites, maxBytes);

    /// <summary>
    /// Records that the cluster applied an upload's cancellation: an empty upload with the same number, which keeps the
    /// original from being applied. So its writes can be packed again.
    /// </summary>
    public void RecordCancelled(OpenUpload upload, DateTimeOffset now)
    {
        file.Run($"UPDATE writes SET upload = NULL WHERE state = {WriteState.Pending} AND upload = $1", upload.Seq);
        file.Run(
            "UPDATE uploads SET answered = $2, body = NULL, hash = $3 WHERE seq = $1",
            upload.Seq,
            now.ToUnixTimeSeconds(),
            OpenUpload.HashOf(upload.Cancellation)
        );
        device.RecordAcknowledged(upload.Number);
    }

    /// <summary>
    /// Records that the cluster applied an upload at a revision, except for the <paramref name="rejected"/> writes,
    /// which are keyed by their ids. It also forgets the uploads that are older than the retention.
    /// </summary>
    public void RecordResponse(
        OpenUpload upload,
        long revision,
        Dictionary<string, Rejection> rejected,
        DateTimeOffset now
    )
    {
        if (upload.Writes == 0)
        {
            RecordFirst(upload, now);
            return;
        }

        var writes = WritesOf(upload);
        outbox.Reject([
            .. writes.Where(write => rejected.ContainsKey(write.Id)).Select(write => (write.Seq, rejected[write.Id])),
        ]);
        outbox.Confirm(upload.Seq);
        edits.Confirm(writes[0].Seq, writes[^1].Seq, revision);
        device.RecordAcknowledged(upload.Number);

        file.Run(
            $"""
            DELETE FROM writes WHERE state = {WriteState.Applied}
                AND upload IN (SELECT seq FROM uploads WHERE answered < $1);
            DELETE FROM uploads WHERE answered < $1
            """,
            (now - _retention).ToUnixTimeSeconds()
        );
        file.Run("UPDATE uploads SET answered = $2, body = NULL WHERE seq = $1", upload.Seq, now.ToUnixTimeSeconds());
    }

    /// <summary>Records that the cluster has the device's first upload, which is empty.</summary>
    public void RecordFirst(OpenUpload upload, DateTimeOffset now)
    {
        file.Run(
            "INSERT INTO uploads(device, number, hash, answered) VALUES ($1, $2, $3, $4)",
            upload.Device,
            upload.Number,
            OpenUpload.HashOf(upload.Body),
            now.ToUnixTimeSeconds()
        );
        device.RecordAcknowledged(upload.Number);
    }

    /// <summary>Withdraws an upload that no node can read. If it has only one write, that write is rejected.</summary>
    /// <returns>How many writes it had.</returns>
    public int Unpack(OpenUpload upload, Rejection why)
    {
        var writes = WritesOf(upload);
        Withdraw(upload);
        if (writes is [var only])
        {
            outbox.Reject([(only.Seq, why)]);
        }

        return writes.Count;
    }

    /// <summary>
    /// Abandons a device id that is out of step, and rejects the pending writes. Another copy of the file may have sent
    /// them.
    /// </summary>
    /// <param name="mayBeApplied">Whether the cluster may have them.</param>
    public void Abandon(bool mayBeApplied)
    {
        RejectOutOfStep(
            file.Query($"SELECT seq FROM writes WHERE state = {WriteState.Pending}")
                .Select(static row => row.GetInt64(0)),
            mayBeApplied
        );
        file.Run("DELETE FROM uploads WHERE answered IS NULL");
        device.AssignNewId();
    }

    /// <summary>
    /// After a restore, compares the retained uploads with what the cluster still has, and rejects the writes that it
    /// lacks. If the current device id is out of step, the device gets a new one.
    /// </summary>
    /// <param name="lastUploads">The last upload that the restored cluster has of each device id.</param>
    /// <param name="now">The time.</param>
    public void Reconcile(Dictionary<string, LastUpload> lastUploads, DateTimeOffset now)
    {
        // The cluster may have applied the cancellation of the open upload, whose response was then lost.
        if (FindOpen() is { } open && open.WasCancelled(lastUploads.GetValueOrDefault(open.Device)))
        {
            RecordCancelled(open, now);
        }

        foreach (var (id, last) in lastUploads)
        {
            ReconcileId(id, last);
        }

        if (
            IsAtSite
            && !IsOpenUnapplied
            && FindOpen() is { } unanswered
            && lastUploads.GetValueOrDefault(unanswered.Device).Number < unanswered.Number
        )
        {
            RejectSums(unanswered);
        }

        device.RecordChecked();
    }

    /// <summary>
    /// Rejects the writes of an upload that would count twice if another site has it. The others are packed again.
    /// </summary>
    private void RejectSums(OpenUpload upload)
    {
        var sums = file.Query(
                $"SELECT seq, rows FROM writes WHERE state = {WriteState.Pending} AND upload = $1",
                upload.Seq
            )
            .Where(row => ReplicaChange.FromJson((byte[])row[1]).Exists(ChangesSum))
            .Select(static row => row.GetInt64(0));
        RejectOutOfStep(sums, mayBeApplied: true);
        Withdraw(upload);
    }

    private bool ChangesSum(ReplicaChange change) =>
        change.Value is not null
        && new RowJson(change.Base)
            .Differences(new RowJson(change.Value))
            .Exists(column => downloaded.ShapeOf(change.Table)?.MayBeSum(column) != false);

    private void Withdraw(OpenUpload upload) =>
        file.Run(
            $"UPDATE writes SET upload = NULL WHERE state = {WriteState.Pending} AND upload = $1; "
                + "DELETE FROM uploads WHERE seq = $1",
            upload.Seq
        );

    /// <summary>Rejects the writes of one device id that were acknowledged, and that the cluster may lack.</summary>
    /// <param name="id">The current id of the device, or an earlier one.</param>
    /// <param name="last">The last upload that the cluster has of that id.</param>
    private void ReconcileId(string id, LastUpload last)
    {
        // If this file has sent the cluster's last upload, the cluster has the uploads up to it, and certainly no later
        // ones. Otherwise nothing is certain: that upload may be from a copy of the file, or the cluster may be another
        // site, which has received the writes by replication.
        var isFromThisFile = HasSent(id, last);
        var lastConfirmed = isFromThisFile ? last.Number : 0;
        var mayBeApplied = !isFromThisFile || IsAtSite;

        const string Lost = "FROM uploads WHERE device = $1 AND number > $2 AND answered IS NOT NULL";
        var lostWrites = file.Query(
                $"SELECT seq FROM writes WHERE state = {WriteState.Applied} AND upload IN (SELECT seq {Lost})",
                id,
                lastConfirmed
            )
            .Select(static row => row.GetInt64(0));
        RejectOutOfStep(lostWrites, mayBeApplied);
        file.Run($"DELETE {Lost}", id, lastConfirmed);

        // The current id can't be used any more if the cluster has an upload that is not this file's, or lacks one that
        // it has acknowledged.
        var hasForeignUpload = lastConfirmed != last.Number;
        var hasLostUploads = lastConfirmed < device.Number;
        if (id == device.Id && (hasForeignUpload || hasLostUploads))
        {
            Abandon(mayBeApplied);
        }
    }

    private bool HasSent(string id, LastUpload upload) =>
        file.Value(
            "SELECT 1 FROM uploads WHERE device = $1 AND number = $2 AND hash = $3",
            id,
            upload.Number,
            upload.Hash
        )
            is 1L;

    private OpenUpload? FindOpen() =>
        file.Query(
                $"""
                SELECT seq, device, number,
                    (SELECT count(*) FROM writes WHERE state = {WriteState.Pending} AND upload = u.seq), body
                FROM uploads u WHERE answered IS NULL
                """
            )
            .Select(static row => new OpenUpload(
                row.GetInt64(0),
                row.GetString(1),
                row.GetInt64(2),
                row.GetInt32(3),
                (byte[])row[4]
            ))
            .FirstOrDefault();

    /// <summary>The oldest unsent writes that fit into one upload.</summary>
    private List<PendingWrite> SelectWrites(int maxWrites, int maxBytes)
    {
        // Always include the first write, however large, because a write can't be split. Envelope bounds the JSON
        // overhead of the upload, and of each write.
        var rows = 0;
        var bytes = (long)Outbox.Envelope;
        var writes = new List<PendingWrite>();
        foreach (var write in outbox.Unsent().Take(maxWrites))
        {
            rows += write.Count;
            bytes += Outbox.Envelope + write.Rows.Length;
            if (rows > Outbox.MaxRows || (bytes > maxBytes && writes.Count > 0))
            {
                break;
            }

            writes.Add(write);
        }

        return writes;
    }

    /// <summary>Stores a new upload under the device's next number; null if there is nothing to send.</summary>
    private OpenUpload? Pack(int maxWrites, int maxBytes)
    {
        var writes = SelectWrites(maxWrites, maxBytes);
        if (writes.Count == 0)
        {
            return null;
        }

        var number = device.Number + 1;
        var body = OpenUpload.BodyOf(device.Id, number, writes);
        var upload = (long)
            file.Value(
                "INSERT INTO uploads(device, number, hash, body) VALUES ($1, $2, $3, $4) RETURNING seq",
                device.Id,
                number,
                OpenUpload.HashOf(body),
                body
            )!;
        file.Run(
            $"UPDATE writes SET upload = $1 WHERE state = {WriteState.Pending} AND upload IS NULL AND seq <= $2",
            upload,
            writes[^1].Seq
        );
        IsOpenUnapplied = true;
        return new OpenUpload(upload, device.Id, number, writes.Count, body);
    }

    private List<(long Seq, string Id)> WritesOf(OpenUpload upload) =>
        [
            .. file.Query(
                    $"SELECT seq, id FROM writes WHERE state = {WriteState.Pending} AND upload = $1 ORDER BY seq",
                    upload.Seq
                )
                .Select(static row => (row.GetInt64(0), row.GetString(1))),
        ];

    private void RejectOutOfStep(IEnumerable<long> writes, bool mayBeApplied) =>
        outbox.Reject([.. writes.Select(write => (write, mayBeApplied ? Rejection.Uncertain : Rejection.Undone))]);
}
