namespace RaftCluster.Node.Host;

/// <summary>
/// Stops the node when its standard input ends, which means that its parent process has closed it or has exited. A
/// killed parent can't stop its nodes, but the kernel closes its end of their pipes.
/// </summary>
internal static class ParentWatch
{
    /// <summary>Starts watching.</summary>
    /// <param name="stop">Signalled when the input ends.</param>
    public static void Start(StopSignal stop)
    {
        var input = Console.OpenStandardInput();
        // Use a background thread, which the process does not wait for, because reading a pipe can't be cancelled.
        new Thread(() => Watch(input, stop)) { IsBackground = true, Name = "parent watch" }.Start();
    }

    private static void Watch(Stream input, StopSignal stop)
    {
        Span<byte> ignored = stackalloc byte[256];
        try
        {
            while (input.Read(ignored) > 0)
            {
                // The input is ignored.
            }
        }
        catch (IOException)
        {
            // An input that can't be read has no writer either.
        }

        stop.Request();
    }
}
