using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Writes the content of a backup: a full backup from a checkpoint of the rows, or an increment from the change log.
/// </summary>
internal static class BackupContent
{
    /// <summary>Writes a full backup.</summary>
    /// <param name="writer">The output.</param>
    /// <param name="header">The backup's header.</param>
    /// <param name="folder">The checkpoint's folder, with the files that the header lists.</param>
    /// <param name="token">Ends it early.</param>
    /// <param name="leaderlessRows">The source of the rows of tables without a leader; null for none.</param>
    /// <returns>The SHA-256 of the whole backup.</returns>
    public static async Task<byte[]> WriteFullAsync(
        BackupWriter writer,
        BackupHeader header,
        string folder,
        CancellationToken token,
        BackupReplicas? leaderlessRows = null
    )
    {
        await writer.BeginAsync(header, token).ConfigureAwait(false);
        foreach (var file in header.Files.Where(file => file.Name != ReplicasFile.Name))
        {
            await writer.WriteFileAsync(file, Path.Combine(folder, file.Name), token).ConfigureAwait(false);
        }

        if (leaderlessRows is not null)
        {
            await leaderlessRows.WriteAsync(writer, token).ConfigureAwait(false);
        }

        return await writer.EndAsync(token).ConfigureAwait(false);
    }

    /// <summary>Writes an increment.</summary>
    /// <param name="writer">The output.</param>
    /// <param name="header">The backup's header. Its base revision must be 0 or still in the view's history.</param>
    /// <param name="view">A view at the header's position.</param>
    /// <param name="token">Ends it early.</param>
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
        await writer.BeginAsync(header, token).ConfigureAwait(false);
        var encoder = new IncrementEncoder();
        var outcomesSince = 0L;
        // 1. The transactions after the base revision, each with its changes.
        using (var changes = view.Changes(new ChangePosition(Math.Max(1, header.Since!.Value))))
        {
            changes.ShowsRanges = true;
            while (changes.NextTransaction())
            {
                if (changes.Revision <= header.Since)
                {
                    // This is the base revision. Every outcome that was stored after the base backup has this time or a
                    // later one.
                    outcomesSince = changes.Time;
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
                        encoder.Add(changes.Kind, changes.Table, changes.Key, changes.ReadAfter());
                    }

                    await SendAsync(writer, encoder, token).ConfigureAwait(false);
                }
            }
        }

        // 2. The outcomes that were stored under idempotency keys since the base.
        foreach (var outcome in view.OutcomesStoredSince(outcomesSince))
        {
            encoder.Add(outcome);
            await SendAsync(writer, encoder, token).ConfigureAwait(false);
        }

        // 3. The progress of every subscription, which is not in the change log.
        foreach (var row in view.Range(SystemTables.Subscriptions, KeyRange.All, view.Position.Revision))
        {
            foreach (var part in ProgressRecord.Parts.ToArray())
            {
                if (view.ProgressOf(System.Text.Encoding.UTF8.GetString(row.Key.Span), part) is { } record)
                {
                    encoder.Add(row.Key.Span, part, record.ToArray());
                    await SendAsync(writer, encoder, token).ConfigureAwait(false);
                }
            }
        }

        // 4. The oldest outcome that is still stored, so that a restore discards those before it.
        StoredOutcomeRecord? first = null;
        foreach (var outcome in view.OutcomesStoredSince(0))
        {
            first = outcome;
            break;
        }

        encoder.End(first);
        await SendAsync(writer, encoder, token).ConfigureAwait(false);
        while (encoder.TryTakeLast(out var piece))
        {
            await writer.WritePieceAsync(piece, token).ConfigureAwait(false);
        }

        if (leaderlessRows is not null)
        {
            await leaderlessRows.WriteAsync(writer, token).ConfigureAwait(false);
        }

        return await writer.EndAsync(token).ConfigureAwait(false);
    }

    private static async ValueTask SendAsync(BackupWriter writer, IncrementEncoder encoder, CancellationToken token)
    {
        while (encoder.TryTake(out var piece))
        {
            await writer.WritePieceAsync(piece, token).ConfigureAwait(false);
        }
    }
}
