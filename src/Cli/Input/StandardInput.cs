namespace RaftCluster.Cli;

/// <summary>
/// Standard input or a named pipe, with cancellable reads. The underlying read blocks and ignores Ctrl-C, so it runs on
/// another thread. Data that it reads after cancellation is lost, but the process is ending then.
/// </summary>
/// <param name="input">The runtime's own stream; null when this process was given none.</param>
internal sealed class StandardInput(Stream? input) : Stream
{
    /// <inheritdoc/>
    public override bool CanRead => true;

    /// <inheritdoc/>
    public override bool CanSeek => false;

    /// <inheritdoc/>
    public override bool CanWrite => false;

    /// <inheritdoc/>
    public override long Length => throw new NotSupportedException();

    /// <inheritdoc/>
    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <inheritdoc/>
    /// <exception cref="IOException">Standard input is closed.</exception>
    public override int Read(Span<byte> buffer) =>
        input is not null
            ? input.Read(buffer)
            : throw new IOException(
                "standard input is closed: name a value, '@file', or '</dev/null' for an empty one."
            );

    /// <inheritdoc/>
    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    /// <inheritdoc/>
    public override async ValueTask<int> ReadAsync(
        Memory<byte> buffer,
        CancellationToken cancellationToken = default
    ) => await Task.Run(() => Read(buffer.Span), CancellationToken.None).WaitAsync(cancellationToken);

    /// <inheritdoc/>
    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <inheritdoc/>
    public override void Flush() { }

    /// <inheritdoc/>
    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void SetLength(long value) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            input?.Dispose();
        }

        base.Dispose(disposing);
    }
}
