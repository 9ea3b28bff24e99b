using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>The cluster, name and options of a lock. Only names that this package generates contain a tilde.</summary>
internal sealed class NamedLock
{
    /// <summary>
    /// The maximum name length. The rest of a lock name's 1,024 bytes is reserved for a ticket's suffix.
    /// </summary>
    private const int MaxLength = 960;

    internal NamedLock(string name, RaftClusterClient client, RaftClusterLockOptions? options)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(client);
        options ??= new RaftClusterLockOptions();
        if (!options.IsValid)
        {
            throw new ArgumentOutOfRangeException(nameof(options), options.Expiry, RaftClusterLockOptions.Rule);
        }

        Name = SafeName(name);
        Client = client;
        Options = new LockOptions { TimeToLive = options.Expiry };
    }

    internal string Name { get; }

    internal RaftClusterClient Client { get; }

    internal LockOptions Options { get; }

    internal async Task<LockHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        (
            await Client.Locks.TryAcquireAsync(Name, Options with { Wait = timeout }, cancellationToken)
            as LockResult.Acquired
        )?.Handle;

    /// <summary>
    /// Returns the name if it is valid, or else its start plus a hash, so that a token limited to a prefix still covers
    /// it.
    /// </summary>
    private static string SafeName(string name)
    {
        if (name.Length > 0 && name.All(IsPlain) && Encoding.UTF8.GetByteCount(name) <= MaxLength)
        {
            return name;
        }

        var hash = Convert.ToHexStringLower(SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan())));
        return $"{string.Concat(name.TakeWhile(IsPlain).Take(256))}~{hash}";
    }

    private static bool IsPlain(char letter) => letter != '~' && !char.IsControl(letter) && !char.IsSurrogate(letter);
}
