using RaftCluster.Node.Budgets;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Rpc;

namespace RaftCluster.Node.Etcd.Wire;

/// <summary>Counts the rows of one response as it grows, and reserves their memory. For one task.</summary>
/// <param name="memory">An empty reservation of the budget for responses.</param>
/// <param name="isJson">Whether the response goes out by the gateway.</param>
internal sealed class ResponseMeter(Reservation memory, bool isJson)
{
    /// <summary>A response up to this size reserves nothing.</summary>
    public const int Small = ResponseSlice.Free;

    /// <summary>What the objects of a row cost besides its key and value.</summary>
    public const int RowCost = 160;

    /// <summary>A long response reserves in such steps, not for each row.</summary>
    private const int Step = 256 << 10;

    /// <summary>
    /// A response is in memory as rows and as bytes to send; the gateway has it as base64 in UTF-16, too.
    /// </summary>
    private readonly int _copies = isJson ? 8 : 2;

    private long _spent;
    private long _wanted;
    private long _largest;

    /// <summary>Whether it has reserved something.</summary>
    public bool HasRoom => memory.Amount > 0;

    /// <summary>What a row counts as.</summary>
    public static long SizeOf(KeyValue row) => RowCost + row.Key.Length + row.Value.Length;

    /// <summary>Counts bytes that the response is about to keep.</summary>
    /// <returns>Why it may not keep them; null when it may.</returns>
    public EtcdStatus? Spend(long bytes)
    {
        var size = _spent + bytes;
        if (size > Small && size * _copies > memory.Amount && Reserve(size) is { } rejection)
        {
            return rejection;
        }

        _spent = size;
        return null;
    }

    /// <summary>Forgets what was counted, and keeps the memory for what comes next.</summary>
    public void Restart() => _spent = 0;

    /// <summary>Gives the memory back, and waits until it gets as much as was rejected last.</summary>
    public ValueTask WaitAsync(CancellationToken stop)
    {
        Release();
        return memory.ResizeAsync(_wanted, stop);
    }

    /// <summary>Gives the memory back.</summary>
    public void Release()
    {
        memory.Dispose();
        _spent = 0;
    }

    private EtcdStatus? Reserve(long size)
    {
        // A short response counts as a small reservation whatever its copies, so large ones never keep it out.
        if (size <= MemoryBudget.Small)
        {
            _wanted = MemoryBudget.Small;
            return memory.Amount >= _wanted || memory.TryResize(_wanted) ? null : EtcdStatus.TooManyRequests;
        }

        if (_largest == 0)
        {
            _largest = memory.Pool.LargestFor(memory.Owner);
        }

        if (size * _copies > _largest)
        {
            return new EtcdStatus(
                StatusCode.ResourceExhausted,
                $"raftcluster: the answer would have more than {ByteSize.Show(_largest / _copies)}, which is all that "
                + "this node's memory allows for one: ask for less at once");
        }

        _wanted = Math.Min((size * _copies) + Step, _largest);
        return memory.TryResize(_wanted) ? null : EtcdStatus.TooManyRequests;
    }
}
