using RaftCluster.Node.Configuration;
using RaftCluster.Node.Connections;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Rpc;

namespace RaftCluster.Node.Etcd.Wire;

/// <summary>
/// Counts the memory of one answer as it grows, against the room that all answers share. For one task.
/// </summary>
/// <param name="room">The room.</param>
/// <param name="isJson">Whether the answer goes out by the gateway.</param>
internal sealed class AnswerBudget(AnswerRoom room, bool isJson)
{
    /// <summary>An answer up to this size takes no room, so large ones never keep small ones out.</summary>
    public const int Small = AnswerRoom.Short;

    /// <summary>What the objects of a row cost besides its key and value.</summary>
    public const int RowCost = 160;

    /// <summary>Room is taken in such steps, not for each row.</summary>
    private const int Step = 256 << 10;

    /// <summary>
    /// An answer is in memory as rows and as bytes to send; the gateway has it as base64 in UTF-16, too.
    /// </summary>
    private readonly int _copies = isJson ? 8 : 2;

    private long _spent;
    private long _taken;
    private long _wanted;

    /// <summary>Whether it holds some of the room.</summary>
    public bool HasRoom => _taken > 0;

    /// <summary>What a row counts as.</summary>
    public static long SizeOf(KeyValue row) => RowCost + row.Key.Length + row.Value.Length;

    /// <summary>Counts bytes that the answer is about to keep.</summary>
    /// <returns>Why it may not keep them; null when it may.</returns>
    public EtcdStatus? Spend(long bytes)
    {
        var needed = (_spent + bytes) * _copies;
        if (_spent + bytes > Small && needed > _taken)
        {
            if (needed > room.Most)
            {
                return new EtcdStatus(
                    StatusCode.ResourceExhausted,
                    $"raftcluster: the answer would have more than {ByteSize.Show(room.Most / _copies)}, which is "
                    + $"all that "
                    + "this node's memory allows for one: ask for less at once");
            }

            var more = Math.Min(needed + Step, room.Most) - _taken;
            if (!room.TryTake(more))
            {
                _wanted = _taken + more;
                return EtcdStatus.TooManyRequests;
            }

            _taken += more;
        }

        _spent += bytes;
        return null;
    }

    /// <summary>Forgets what was counted, and keeps the room for what comes next.</summary>
    public void Restart() => _spent = 0;

    /// <summary>Gives the room back, and waits until as much is free as was refused last.</summary>
    public ValueTask WaitAsync(CancellationToken stop)
    {
        Release();
        return room.WaitAsync(() => room.Free >= _wanted, stop);
    }

    /// <summary>Gives the room back.</summary>
    public void Release()
    {
        if (_taken > 0)
        {
            room.Return(_taken);
        }

        (_spent, _taken) = (0, 0);
    }
}
