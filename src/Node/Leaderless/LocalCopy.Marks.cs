using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <content>The notes by which a folder that was set back is noticed, and those of drops.</content>
internal sealed partial class LocalCopy
{
    private const int MaxRuns = 32;
    private const int MaxDrops = 64;

    private static readonly byte[] _runsName = "runs"u8.ToArray();
    private static readonly byte[] _bornName = "born"u8.ToArray();
    private static readonly byte[] _marksName = "marks"u8.ToArray();
    private static readonly byte[] _unheardName = "unheard"u8.ToArray();
    private static readonly byte[] _droppedName = "dropped"u8.ToArray();

    /// <summary>The last times that the folder was opened, the oldest first.</summary>
    private FolderRun[] _runs = [];
    private long _written;

    /// <summary>Above the ids of all runs that this node's earlier disks had.</summary>
    private ulong _born;

    /// <summary>How far it has written. All of that is on the disk.</summary>
    public FolderMark Mark => new(Origin, _runs[^1].Id, Volatile.Read(ref _written));

    /// <summary>The note of <see cref="NoteMarksAsync"/>.</summary>
    public byte[] Marks => _store.FindNote(_marksName) ?? [];

    /// <summary>Whether it has heard no other replica since it was made, so that its rows are its own writes.</summary>
    public bool IsUnheard { get; private set; }

    /// <summary>The last tables whose requests it has rejected because they are dropped.</summary>
    public long[] Dropped => MemoryMarshal.Cast<byte, long>(_store.FindNote(_droppedName)).ToArray();

    /// <summary>Whether this node once showed a mark, and the folder lacks writes from before that mark.</summary>
    public bool Lacks(FolderMark mark)
    {
        if (mark.Disk != Origin)
        {
            // Another disk has served this node after this one was made.
            return mark.Position > 0 && mark.Run > Volatile.Read(ref _born);
        }

        // A run that the folder does not know is older than all that it knows, or it was lost.
        var next = Array.FindIndex(_runs, run => run.Id == mark.Run) + 1;
        return mark.Position > (next < _runs.Length ? _runs[next].OpenedAt : Volatile.Read(ref _written));
    }

    /// <summary>Replaces <see cref="Marks"/>, on the disk.</summary>
    public Task NoteMarksAsync(byte[] marks) => EnqueueAsync([], () => Note(_marksName, marks));

    /// <summary>Ends <see cref="IsUnheard"/>, on the disk.</summary>
    public Task NoteHeardAsync() => EnqueueAsync([], () =>
    {
        Note(_unheardName, [0]);
        IsUnheard = false;
    });

    /// <summary>Adds a table to <see cref="Dropped"/>, on the disk.</summary>
    public Task NoteDroppedAsync(long table) => Dropped.Contains(table)
        ? Task.CompletedTask
        : EnqueueAsync([], () => NoteDropped([.. Dropped.Union([table]).TakeLast(MaxDrops)]));

    /// <summary>Empties <see cref="Dropped"/>, on the disk.</summary>
    public Task ForgetDropsAsync() => EnqueueAsync([], () => NoteDropped([]));

    /// <summary>
    /// Goes on as a new disk that has the old one's rows. It counts for no read until it is filled, and no stamp
    /// claims to have seen the writes that it has lost.
    /// </summary>
    /// <param name="mark">The mark that it lacks. Nothing happens if it was renewed for that already.</param>
    /// <returns>Whether this call has renewed it.</returns>
    public async Task<bool> RenewAsync(FolderMark mark)
    {
        var isRenewed = false;
        await EnqueueAsync([], () =>
        {
            isRenewed = Lacks(mark);
            if (isRenewed)
            {
                Renew(Math.Max(NewRunId(), Math.Max(mark.Run, _runs[^1].Id)));
            }
        }).ConfigureAwait(false);
        return isRenewed;
    }

    private byte[] NewId() => BitConverter.GetBytes(_machine.NextId());

    /// <summary>The time in milliseconds, above 20 random bits.</summary>
    private ulong NewRunId() =>
        (ulong)((_machine.Clock.GetUtcNow().ToUnixTimeMilliseconds() << 20) | _machine.Random.NextInt64(1 << 20));

    private void NoteDropped(long[] tables) => Note(_droppedName, MemoryMarshal.AsBytes(tables.AsSpan()).ToArray());

    private void Renew(ulong born)
    {
        var origin = NewId();
        var tables = _tables.States.Keys.Aggregate(_tables, (all, table) => all.With(table, Completeness.Incomplete));
        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, _originName, origin);
        entry.Add(CopyChange.Note, _bornName, BitConverter.GetBytes(born));
        entry.Add(CopyChange.Note, _tablesName, tables.Encode());
        foreach (var table in tables.States.Keys)
        {
            var partitions = LayoutOf(table) is null
                ? [table]
                : Enumerable.Range(0, CopyKey.MostPartitions).Select(number => CopyKey.Partition(table, number));
            foreach (var name in partitions.Select(CopyKey.NoteOf))
            {
                if (_store.FindNote(name) is { } note)
                {
                    entry.Add(CopyChange.Note, name, [.. NewId(), .. note.AsSpan(sizeof(ulong))]);
                }
            }
        }

        Store(entry);
        _tables = tables;
        Volatile.Write(ref _born, born);
        Origin = BitConverter.ToUInt64(origin);
    }

    /// <summary>
    /// Begins a run. A new replica gets an id that none before it had, since those may have written what this one
    /// has not kept.
    /// </summary>
    private void Begin()
    {
        _tables = CopiedTables.Read(_store.FindNote(_tablesName));
        var earlier = MemoryMarshal.Cast<byte, FolderRun>(_store.FindNote(_runsName)).ToArray();
        _runs = [.. earlier.TakeLast(MaxRuns - 1), new FolderRun(NewRunId(), _log.LastIndex)];
        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, _runsName, MemoryMarshal.AsBytes(_runs.AsSpan()));
        if (_store.FindNote(_originName) is not { } origin)
        {
            origin = NewId();
            entry.Add(CopyChange.Note, _originName, origin);
            entry.Add(CopyChange.Note, _unheardName, [1]);
        }

        if (_store.FindNote(_bornName) is not { } born)
        {
            born = BitConverter.GetBytes(_runs[^1].Id);
            entry.Add(CopyChange.Note, _bornName, born);
        }

        Store(entry);
        _born = BitConverter.ToUInt64(born);
        Origin = BitConverter.ToUInt64(origin);
        IsUnheard = _store.FindNote(_unheardName) is [1];
    }

    /// <summary>One time that the folder was opened, with the last entry that its log had then.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FolderRun(ulong Id, long OpenedAt);
}
