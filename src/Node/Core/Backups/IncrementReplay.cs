using System.Buffers.Binary;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Reads what <see cref="IncrementEncoder"/> wrote, and applies it to a store, or only checks that it is complete.
/// </summary>
internal sealed class IncrementReplay(BackupReader source, HistoryReplay? target, RestoreTarget upTo = default)
{
    private byte[] _piece = [];
    private int _at;

    /// <summary>Some entries make no revision, so another node's file may end at an earlier entry.</summary>
    private bool IsBehindTarget => source.Header.Index < target?.Position.Index;

    /// <summary>Reads the whole increment, and applies it up to the target revision or time.</summary>
    /// <exception cref="BackupException">
    /// The increment is damaged, or does not continue the store's history.
    /// </exception>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Run()
    {
        var header = source.Header;
        var reached = header.Since!.Value;
        var isWithinTarget = true;
        while (true)
        {
            switch (Byte())
            {
                case IncrementEncoder.Transaction:
                    var transaction = new RecordedTransaction(Int64(), Int64(), Int64(), Int64());
                    if (transaction.Revision != reached + 1)
                    {
                        throw Malformed($"revision {transaction.Revision} where {reached + 1} should stand");
                    }

                    reached++;
                    isWithinTarget &= !upTo.Excludes(reached, transaction.Time);
                    Transaction(
                        transaction,
                        applies: isWithinTarget && target is not null && reached > target.Position.Revision
                    );
                    break;
                case IncrementEncoder.Outcome:
                    var outcome = new StoredOutcomeRecord(Int64(), Key(), Bytes(UInt32()));
                    target?.StoreOutcome(outcome);
                    break;
                case IncrementEncoder.Progress:
                    var part = (ProgressPart)Byte();
                    var name = Key();
                    var record = Bytes(UInt32());
                    target?.StoreProgress(
                        name,
                        part,
                        ProgressRecord.Read(record),
                        isAtEnd: isWithinTarget && !IsBehindTarget
                    );
                    break;
                case IncrementEncoder.FirstOutcome:
                    var first = new StoredOutcomeRecord(Int64(), Key(), default);
                    End(reached, isWithinTarget, first);
                    return;
                case IncrementEncoder.NoOutcome:
                    End(reached, isWithinTarget, first: null);
                    return;
                case var other:
                    throw Malformed($"a record of kind {other}");
            }
        }
    }

    private void End(long reached, bool isWithinTarget, StoredOutcomeRecord? first)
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

        if (!isWithinTarget)
        {
            target.Stop();
            return;
        }

        var current = target.Position;
        if (IsBehindTarget && current.Revision == header.Revision && current.StateHash == header.Position.StateHash)
        {
            target.End(current, header.OldestRevision);
            return;
        }

        target.ForgetBefore(first);
        target.End(header.Position, header.OldestRevision);
    }

    private void Transaction(in RecordedTransaction transaction, bool applies)
    {
        if (applies)
        {
            target!.Begin(transaction);
        }

        for (var remaining = UInt32(); remaining > 0; remaining--)
        {
            var operation = (ChangeOperation)Byte();
            var table = Bytes(Byte());
            var key = Key();
            switch (operation)
            {
                case ChangeOperation.Insert or ChangeOperation.Update:
                    var created = Int64();
                    var version = Int64();
                    var lease = Int64();
                    var contentType = Bytes(Byte());
                    var value = Bytes(UInt32());
                    if (applies)
                    {
                        target!.Write(
                            operation,
                            table,
                            key,
                            new RecordedVersion(created, version, lease),
                            contentType,
                            value
                        );
                    }

                    break;
                case ChangeOperation.Delete:
                    if (applies)
                    {
                        target!.Remove(table, key);
                    }

                    break;
                case ChangeOperation.Clear:
                    var end = Key();
                    var size = new TableSize(Int64(), Int64());
                    if (applies)
                    {
                        target!.Clear(table, new KeyRange(key, end), size);
                    }

                    break;
                default:
                    throw Malformed($"operation {(byte)operation}");
            }
        }

        if (applies)
        {
            target!.Complete();
        }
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
        return Bytes(
            BinaryPrimitives.ReadUInt16LittleEndian(length) is < ushort.MaxValue and var shortLength
                ? shortLength
                : UInt32()
        );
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
