namespace RaftCluster.Shared;

/// <summary>
/// Writes a file from its start, and has the disk keep up: see <c>FileSync.TryWriteBack</c>. The file is durable
/// only after a sync.
/// </summary>
/// <param name="file">The empty file, which this stream owns.</param>
internal sealed class LargeFileStream(FileStream file) : SequentialStream
{
    private long _writtenBack;

    public override bool CanWrite => true;

    public override long Length => file.Position;

    public override long Position
    {
        get => file.Position;
        set => throw new NotSupportedException();
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        file.Write(buffer);
        if (file.Position - _writtenBack >= FileSync.WriteBackBytes)
        {
            _writtenBack = file.Position;
            FileSync.ThrowOn(FileSync.TryWriteBack(file.SafeFileHandle), file.Name);
        }
    }

    // The runtime would only block another of the pool's threads.
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Write(buffer.Span);
        return ValueTask.CompletedTask;
    }

    public override void Flush() => file.Flush();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            file.Dispose();
        }

        base.Dispose(disposing);
    }
}
