using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Standard input or a named pipe, with cancellable reads. The underlying read blocks and ignores Ctrl-C, so it runs on
/// another thread. Data that it reads after cancellation is lost, but the process is ending then.
/// </summary>
/// <param name="input">The runtime's own stream; null when this process was given none.</param>
internal sealed class StandardInput(Stream? input) : SequentialStream
{
    /// <inheritdoc/>
    public override bool CanRead => true;

    /// <inheritdoc/>
    /// <exception cref="IOException">Standard input is closed.</exception>
    public override int Read(Span<byte> buffer) =>
        input is not null
            ? input.Read(buffer)
            : throw new IOException("standard input is closed: specify a value or a file instead.");

    /// <inheritdoc/>
    public override async ValueTask<int> ReadAsync(
        Memory<byte> buffer,
        CancellationToken cancellationToken = default
    ) => await Task.Run(() => Read(buffer.Span), CancellationToken.None).WaitAsync(cancellationToken);

    /// <inheritdoc/>
    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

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
