using System.Buffers.Binary;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Reads what <see cref="IncrementEncoder"/> wrote, and applies it to a store, or only checks that it is complete.
/// </summary>
/// <remarks>
/// The only proof that an increment continues a store is the state hash at its end, which covers every earlier
/// revision. So the transactions after <paramref name="upTo"/> are replayed too, into a scratch copy of the store.
/// </remarks>
/// <param name="source">The increment or segment, of which only the header has been read.</param>
/// <param name="target">The store; null to apply nothing.</param>
/// <param name="upTo">The last revision or time that the store gets.</param>
internal sealed class IncrementReplay(BackupReader source, HistoryReplay? target, RestoreTarget upTo = default)
{
    private byte[] _piece = [];
    private int _at;

    /// <summary>
    /// Whether the store already has later log entries than the increment. Some entries make no revision, so another
    /// node's file may reach the same revision at an earlier entry.
    /// </summary>
    private bool IsOlderThanStore => source.Header.Index < target?.Position.Index;

    /// <summary>
    /// Whether the increment goes beyond the target. It may do so without a further revision, because settling a
    /// subscription's events makes none.
    /// </summary>
    private bool EndsAfterTarget => upTo.Excludes(source.Header);

    /// <summary>Reads the whole increment, and applies it up to the target revision or time.</summary>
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
                switch (Byte())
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
                        var outcome = new StoredOutcomeRecord(Int64(), Key(), Bytes(UInt32()));
                        target?.StoreOutcome(outcome);
                        break;
                    case IncrementEncoder.Progress:
                        var part = (ProgressPart)Byte();
                        var name = Key();
                        var record = Bytes(UInt32());
                        var isAtEnd = !EndsAfterTarget && !IsOlderThanStore;
                        target?.StoreProgress(name, part, ProgressRecord.Read(record), isAtEnd);
                        break;
                    case IncrementEncoder.FirstOutcome:
                        End(reached, scratchCopy, firstOutcome: new StoredOutcomeRecord(Int64(), Key(), default));
                        return;
                    case IncrementEncoder.NoOutcome:
                        End(reached, scratchCopy, firstOutcome: null);
                        return;
                    case var other:
                        throw Malformed($"a record of kind {other}");
                }
            }
        }
        finally
        {
            scratchCopy?.Dispose();
        }
    }

    /// <summary>Checks that the increment ends where its header says, and finishes the replay.</summary>
    /// <param name="reached">The revision of the last transaction that was read.</param>
    /// <param name="scratchCopy">Has the transactions that the store did not get; null if it got all.</param>
    /// <param name="firstOutcome">The oldest outcome of an idempotency key that is retained; null for none.</param>
    private void End(long reached, HistoryReplay? scratchCopy, StoredOutcomeRecord? firstOutcome)
    {
        var header = source.Header;
        if (reached != header.Revision || _at < _piece.Length || source.NextPiece() is not null)
        {
            throw Malformed($"it ends at revision {reached}, and should at {header.Revision} and with its last byte");
        }

        if (target is null)
        {
            return;
        }

        if (scratchCopy is not null || EndsAfterTarget)
        {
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

        target.ForgetBefore(firstOutcome);
        target.End(header.Position, header.OldestRevision);
    }

    private void RequireStateHash(AppliedPosition reached)
    {
        var expected = source.Header.Position;
        if (reached.StateHash != expected.StateHash)
        {
            throw new HistoryMismatchException(
                $"it ends at revision {reached.Revision} with state hash {reached.StateHash}, "
                    + $"and should at revision {expected.Revision} with {expected.StateHash}"
            );
        }
    }

    private RecordedTransaction ReadTransactionHead(long expectedRevision)
    {
        var transaction = new RecordedTransaction(Int64(), Int64(), Int64(), Int64());
        return transaction.Revision == expectedRevision
            ? transaction
            : throw Malformed($"revision {transaction.Revision} where {expectedRevision} should stand");
    }

    /// <summary>Reads the changes of a transaction, and applies them to a store unless that is null.</summary>
    private void ReadChanges(in RecordedTransaction transaction, HistoryReplay? store)
    {
        store?.Begin(transaction);
        for (var remaining = UInt32(); remaining > 0; remaining--)
        {
            var operation = (ChangeOperation)Byte();
            var table = Bytes(Byte());
            var key = Key();
            switch (operation)
            {
                case ChangeOperation.Insert or ChangeOperation.Update:
                    var version = new RecordedVersion(Int64(), Int64(), Int64());
                    var contentType = Bytes(Byte());
                    var value = Bytes(UInt32());
                    store?.Write(operation, table, key, version, contentType, value);
                    break;
                case ChangeOperation.Delete:
                    store?.Remove(table, key);
                    break;
                case ChangeOperation.Clear:
                    var end = Key();
                    var size = new TableSize(Int64(), Int64());
                    store?.Clear(table, new KeyRange(key, end), size);
                    break;
                default:
                    throw Malformed($"operation {(byte)operation}");
            }
        }

        store?.Complete();
    }

    private BackupException Malformed(string what) =>
        source.DamageError(source.Offset, $"before it an increment holds {what}");

    private byte Byte()
    {
        Span<byte> bytes = stackalloc byte[1];
        Fill(bytes);
        return bytes[0];
    }

    private byte[] Key()
    {
        Span<byte> length = stackalloc byte[sizeof(ushort)];
        Fill(length);
        var shortLength = BinaryPrimitives.ReadUInt16LittleEndian(length);

        // The largest value says that the real length follows in 32 bits.
        return Bytes(shortLength < ushort.MaxValue ? shortLength : UInt32());
    }

    private long UInt32()
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        Fill(bytes);
        return BinaryPrimitives.ReadUInt32LittleEndian(bytes);
    }

    private long Int64()
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        Fill(bytes);
        return BinaryPrimitives.ReadInt64LittleEndian(bytes);
    }

    private byte[] Bytes(long count)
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
            if (_at == _piece.Length)
            {
                _piece = source.NextPiece() ?? throw Malformed("less than it says");
                _at = 0;
            }

            var part = Math.Min(bytes.Length, _piece.Length - _at);
            _piece.AsSpan(_at, part).CopyTo(bytes);
            _at += part;
            bytes = bytes[part..];
        }
    }
}
