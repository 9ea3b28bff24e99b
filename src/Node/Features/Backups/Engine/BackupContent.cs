using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Writes the content of a backup: a full backup from a checkpoint of the rows, or an increment from the change log.
/// </summary>
internal static class BackupContent
{
    /// <summary>Writes a full backup.</summary>
    /// <param name="folder">The checkpoint's folder, with the files that the header lists.</param>
    /// <param name="leaderlessRows">The source of the rows of tables without a leader; null for none.</param>
    /// <param name="verified">The check of the files. The backup gets its end only once that has passed.</param>
    /// <param name="access">The content of <see cref="AccessSummary.FileName"/>, if the header lists that file.</param>
    /// <returns>The SHA-256 of the whole backup.</returns>
    public static async Task<byte[]> WriteFullAsync(
        BackupWriter writer,
        BackupHeader header,
        string folder,
        CancellationToken token,
        BackupReplicas? leaderlessRows = null,
        Task? verified = null,
        byte[]? access = null
    )
    {
        await writer.BeginAsync(header, token);
        foreach (var file in header.Files)
        {
            await (
                access is not null && file.Name == AccessSummary.FileName
                    ? writer.WriteContentAsync(file, access, token)
                    : writer.WriteFileAsync(file, Path.Combine(folder, file.Name), token)
            );
            if (verified is { IsFaulted: true })
            {
                await verified;
            }
        }

        await (verified?.WaitAsync(token) ?? Task.CompletedTask);
        if (leaderlessRows is not null)
        {
            await leaderlessRows.WriteAsync(writer, token);
        }

        return await writer.EndAsync(token);
    }

    /// <summary>Writes an increment.</summary>
    /// <param name="header">The backup's header. Its base revision must be 0 or still in the view's history.</param>
    /// <param name="view">A view at the header's position.</param>
    /// <param name="leaderlessRows">The source of the rows of tables without a leader; null for none.</param>
    /// <returns>The SHA-256 of the whole backup.</returns>
    public static async Task<byte[]> WriteIncrementAsync(
        BackupWriter writer,
        BackupHeader header,
        IRowReader view,
        CancellationToken token,
        BackupReplicas? leaderlessRows = null
    )
    {
        await writer.BeginAsync(header, token);
        var encoder = new IncrementEncoder();
        var baseTime = await WriteTransactionsAsync(writer, encoder, view, header.Since!.Value, token);

        // The change log lacks the outcomes of idempotency keys, and the progress of subscriptions. Every outcome that
        // the base backup lacks has the time of the base revision, or a later one.
        foreach (var outcome in view.OutcomesStoredSince(baseTime).Concat(view.ReceiptsStoredSince(baseTime)))
        {
            encoder.Add(outcome);
            await WriteFullPiecesAsync(writer, encoder, token);
        }

        await WriteSubscriptionProgressAsync(writer, encoder, view, token);

        // The last record names the oldest outcome, so that a restore discards those before it.
        encoder.End(Oldest(view.OutcomesStoredSince(0)), Oldest(view.ReceiptsStoredSince(0)));
        await WriteFullPiecesAsync(writer, encoder, token);
        while (encoder.TryTakeLast(out var piece))
        {
            await writer.WritePieceAsync(piece, token);
        }

        if (leaderlessRows is not null)
        {
            await leaderlessRows.WriteAsync(writer, token);
        }

        return await writer.EndAsync(token);
    }

    /// <summary>Writes the transactions after a base revision, each with its changes.</summary>
    /// <returns>The time of the base revision; 0 if that revision is 0.</returns>
    private static async Task<long> WriteTransactionsAsync(
        BackupWriter writer,
        IncrementEncoder encoder,
        IRowReader view,
        long since,
        CancellationToken token
    )
    {
        var baseTime = 0L;
        using var changes = view.Changes(new ChangePosition(Math.Max(1, since)));

        // A cleared range comes as one change, instead of a delete for each row.
        changes.ShowsRanges = true;
        changes.ShowsIndexes = true;
        while (changes.NextTransaction())
        {
            if (changes.Revision <= since)
            {
                baseTime = changes.Time;
                continue;
            }

            encoder.Add(
                new RecordedTransaction(changes.Revision, changes.Term, changes.Index, changes.Time),
                changes.Count
            );
            while (changes.NextChange())
            {
                if (changes.Kind == ChangeOperation.Clear)
                {
                    encoder.Add(changes.Table, changes.Key, changes.End, changes.Size);
                }
                else
                {
                    encoder.Add(changes.ExactKind, changes.Table, changes.Key, changes.ReadAfter());
                }

                await WriteFullPiecesAsync(writer, encoder, token);
            }
        }

        return baseTime;
    }

    private static async Task WriteSubscriptionProgressAsync(
        BackupWriter writer,
        IncrementEncoder encoder,
        IRowReader view,
        CancellationToken token
    )
    {
        foreach (var row in view.Range(SystemTables.Subscriptions, KeyRange.All, view.Position.Revision))
        {
            foreach (var part in ProgressRecord.Parts.ToArray())
            {
                if (view.ProgressOf(System.Text.Encoding.UTF8.GetString(row.Key.Span), part) is { } record)
                {
                    encoder.Add(row.Key.Span, part, record.ToArray());
                    await WriteFullPiecesAsync(writer, encoder, token);
                }
            }
        }
    }

    private static StoredOutcomeRecord? Oldest(IEnumerable<StoredOutcomeRecord> outcomes)
    {
        foreach (var outcome in outcomes)
        {
            return outcome;
        }

        return null;
    }

    /// <summary>The encoder cuts its bytes into pieces of a fixed size. This writes those that are complete.</summary>
    private static async ValueTask WriteFullPiecesAsync(
        BackupWriter writer,
        IncrementEncoder encoder,
        CancellationToken token
    )
    {
        while (encoder.TryTake(out var piece))
        {
            await writer.WritePieceAsync(piece, token);
        }
    }
}
