using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Backups;

/// <summary>A row of a system table, as a revision has left it.</summary>
/// <param name="Time">A time by which the change was made, in microseconds since 1970.</param>
/// <param name="Created">The revision that created the row.</param>
/// <param name="Value">Null if it was deleted.</param>
internal sealed record SystemChange(long Revision, long Time, string Table, byte[] Key, long Created, byte[]? Value)
{
    /// <summary>Whether its file does not show the version before it, which may have been any other.</summary>
    public bool FollowsUnknown { get; init; }
}

/// <summary>
/// Applies an incremental backup to a store during a restore, or only checks that it is complete. Its records are
/// transactions, the outcomes of idempotency keys, and the progress of subscriptions (see
/// <see cref="IncrementEncoder"/>).
/// </summary>
/// <remarks>
/// A restore may stop inside the increment, as at revision 120 of one that goes from 100 to 150. But the only proof
/// that the increment continues this store is the state hash at 150. So 121 to 150 are replayed too, into a scratch
/// copy of the store, which is then discarded.
/// </remarks>
/// <param name="source">The increment or segment, of which only the header has been read.</param>
/// <param name="target">The store; null to apply nothing.</param>
/// <param name="upTo">The last revision or time that the store gets.</param>
internal sealed class IncrementReplay(BackupReader source, HistoryReplay? target, RestoreTarget upTo = default)
{
    // The content comes in pieces, and a record may continue in the next one.
    private byte[] _piece = [];
    private int _offsetInPiece;
    private readonly byte[] _number = new byte[sizeof(long)];
    private StoredOutcomeRecord? _firstReceipt;

    /// <summary>Gets each write and delete in a system table, whether or not the store does.</summary>
    public Action<SystemChange>? OnSystemChange { get; init; }

    /// <summary>
    /// Whether the store already has later log entries than the increment. Some entries make no revision, so another
    /// node's file may reach the same revision at an earlier entry.
    /// </summary>
    private bool IsOlderThanStore => source.Header.Index < target?.Position.Index;

    /// <summary>
    /// Whether the increment goes beyond the point at which the restore stops. It may do so without a further revision,
    /// because an entry with a subscription's progress makes none.
    /// </summary>
    private bool EndsAfterStop => upTo.Excludes(source.Header);

    /// <summary>Reads the whole increment, and applies it up to where the restore stops.</summary>
    /// <exception cref="BackupException">The increment is damaged.</exception>
    /// <exception cref="HistoryMismatchException">It does not continue the store's history.</exception>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Run()
    {
        var reached = source.Header.Since!.Value;

        // Null until the first transaction after the revision or time at which the store stops.
        HistoryReplay? scratchCopy = null;
        try
        {
            while (true)
            {
                switch (ReadByte())
                {
                    case IncrementEncoder.Transaction:
                        var transaction = ReadTransactionHead(expectedRevision: ++reached);
                        if (upTo.Excludes(reached, transaction.Time))
                        {
                            scratchCopy ??= target?.OpenScratchCopy();
                        }

                        // Files may overlap, so the store may have this revision already.
                        var store = scratchCopy ?? target;
                        ReadChanges(transaction, reached > store?.Position.Revision ? store : null);
                        break;
                    case IncrementEncoder.Outcome:
                        ReplayOutcome();
                        break;
                    case IncrementEncoder.FirstReceipt:
                        _firstReceipt = new StoredOutcomeRecord(ReadInt64(), ReadKey(), default);
                        break;
                    case IncrementEncoder.Progress:
                        ReplayProgress();
                        break;

                    // The last record names the oldest outcome that the node still had, or says that it had none.
                    case IncrementEncoder.FirstOutcome:
                        End(
                            reached,
                            scratchCopy,
                            firstOutcome: new StoredOutcomeRecord(ReadInt64(), ReadKey(), default)
                        );
                        return;
                    case IncrementEncoder.NoOutcome:
                        End(reached, scratchCopy, firstOutcome: null);
                        return;
                    case var other:
                        throw Malformed($"a record of the unknown kind {other}");
                }
            }
        }
        finally
        {
            scratchCopy?.Dispose();
        }
    }

    private void ReplayOutcome()
    {
        var outcome = new StoredOutcomeRecord(ReadInt64(), ReadKey(), ReadBytes(ReadUInt32()));
        target?.StoreOutcome(outcome);
    }

    private void ReplayProgress()
    {
        var part = (ProgressPart)ReadByte();
        var name = ReadKey();
        var record = ReadBytes(ReadUInt32());

        // The progress is that of the increment's end, so the store must know whether it ends up at that position.
        var isAtEnd = !EndsAfterStop && !IsOlderThanStore;
        target?.StoreProgress(name, part, ProgressRecord.Read(record), isAtEnd);
    }

    /// <summary>Checks that the increment ends where its header says, and finishes the replay.</summary>
    /// <param name="reached">The revision of the last transaction that was read.</param>
    /// <param name="scratchCopy">Has the transactions that the store did not get; null if it got all.</param>
    /// <param name="firstOutcome">The oldest outcome of an idempotency key that is retained; null for none.</param>
    private void End(long reached, HistoryReplay? scratchCopy, StoredOutcomeRecord? firstOutcome)
    {
        var header = source.Header;
        if (reached != header.Revision || _offsetInPiece < _piece.Length || source.NextPiece() is not null)
        {
            throw Malformed(
                $"the data ends at revision {reached}, but should end at revision {header.Revision} with no bytes "
                    + "left over"
            );
        }

        if (target is null)
        {
            return;
        }

        if (scratchCopy is not null || EndsAfterStop)
        {
            // The store stops before the increment's end, and stays at its own position.
            RequireStateHash((scratchCopy ?? target).Position);
            target.Stop();
            return;
        }

        var current = target.Position;
        if (IsOlderThanStore && current.Revision == header.Revision && current.StateHash == header.Position.StateHash)
        {
            // The increment agrees with the store and adds nothing, so the store keeps its later position.
            target.End(current, header.OldestRevision);
            return;
        }

        // The usual case: the store drops the outcomes that the node had dropped, and takes the header's position.
        target.ForgetBefore(firstOutcome);
        if (_firstReceipt is not null)
        {
            target.ForgetBefore(_firstReceipt);
        }

        target.End(header.Position, header.OldestRevision);
    }

    private void RequireStateHash(AppliedPosition reached)
    {
        var expected = source.Header.Position;
        if (reached.StateHash != expected.StateHash)
        {
            throw new HistoryMismatchException(
                $"it ends at revision {reached.Revision} with state hash {reached.StateHash}, but should end at "
                    + $"revision {expected.Revision} with {expected.StateHash}"
            );
        }
    }

    private RecordedTransaction ReadTransactionHead(long expectedRevision)
    {
        // The revision, the term, the index and the time.
        var transaction = new RecordedTransaction(ReadInt64(), ReadInt64(), ReadInt64(), ReadInt64());
        return transaction.Revision == expectedRevision
            ? transaction
            : throw Malformed($"revision {transaction.Revision} where {expectedRevision} was expected");
    }

    /// <summary>Reads the changes of a transaction, and applies them to a store unless that is null.</summary>
    private void ReadChanges(in RecordedTransaction transaction, HistoryReplay? store)
    {
        store?.Begin(transaction);
        for (var remaining = ReadUInt32(); remaining > 0; remaining--)
        {
            var operation = (ChangeOperation)ReadByte();
            var table = ReadBytes(ReadByte());
            var key = ReadKey();
            switch (operation)
            {
                case ChangeOperation.Insert or ChangeOperation.Update:
                    var version = new RecordedVersion(ReadInt64(), ReadInt64(), ReadInt64());
                    var contentType = ReadBytes(ReadByte());
                    var value = ReadBytes(ReadUInt32());
                    store?.Write(operation, table, key, version, contentType, value);
                    Report(transaction, table, key, version.Created, value);
                    break;
                case ChangeOperation.Delete or ChangeOperation.Expire:
                    store?.Remove(table, key, isExpiry: operation == ChangeOperation.Expire);
                    Report(transaction, table, key, created: 0, value: null);
                    break;
                case ChangeOperation.Clear:
                    var end = ReadKey();
                    var size = new TableSize(ReadInt64(), ReadInt64());
                    store?.Clear(table, new KeyRange(key, end), size);
                    break;
                default:
                    throw Malformed($"the unknown operation {(byte)operation}");
            }
        }

        store?.Complete();
    }

    private void Report(in RecordedTransaction by, byte[] table, byte[] key, long created, byte[]? value)
    {
        if (table is [(byte)'$', ..])
        {
            OnSystemChange?.Invoke(
                new SystemChange(by.Revision, by.Time, Encoding.UTF8.GetString(table), key, created, value)
            );
        }
    }

    private BackupException Malformed(string what) =>
        source.DamageError(source.Offset, $"the incremental backup is invalid before this offset: {what}");

    private byte ReadByte() => Next(sizeof(byte)).U8();

    private long ReadUInt32() => Next(sizeof(uint)).U32();

    private long ReadInt64() => Next(sizeof(long)).I64();

    // The largest length says that the real one follows in 32 bits.
    private byte[] ReadKey() =>
        ReadBytes(Next(sizeof(ushort)).U16() is < ushort.MaxValue and var length ? length : ReadUInt32());

    /// <summary>Gathers the bytes of a number, which may lie in two pieces.</summary>
    private SpanReader Next(int length)
    {
        Fill(_number.AsSpan(0, length));
        return SpanReader.OfUntrusted(_number);
    }

    private byte[] ReadBytes(long count)
    {
        // No value is that large, and such an array might not fit into memory.
        if (count > int.MaxValue / 2)
        {
            throw Malformed($"a value of {count} bytes");
        }

        var bytes = new byte[count];
        Fill(bytes);
        return bytes;
    }

    private void Fill(Span<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (_offsetInPiece == _piece.Length)
            {
                _piece = source.NextPiece() ?? throw Malformed("less data than its length field specifies");
                _offsetInPiece = 0;
            }

            var part = Math.Min(bytes.Length, _piece.Length - _offsetInPiece);
            _piece.AsSpan(_offsetInPiece, part).CopyTo(bytes);
            _offsetInPiece += part;
            bytes = bytes[part..];
        }
    }
}
