using Microsoft.Extensions.Hosting;

namespace Aspire.Hosting;

/// <summary>A data folder that is deleted when the app host stops.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    /// <summary>An app host that ends by Ctrl+C stops, but does not dispose of its services.</summary>
    public TemporaryFolder(IHostApplicationLifetime lifetime) => _ = lifetime.ApplicationStopped.Register(Dispose);

    internal string Path { get; } = Directory.CreateTempSubdirectory("raftcluster-").FullName;

    public void Dispose()
    {
        try
        {
            Directory.Delete(Path, recursive: true);
        }
        catch (Exception held) when (held is IOException or UnauthorizedAccessException)
        {
            // A file that a node still has open must not fail the host's shutdown.
        }
    }
}
