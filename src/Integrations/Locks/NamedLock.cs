using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// The client, name and options of a distributed lock or semaphore. It maps any string to a name that the cluster
/// accepts. The tilde is reserved for the names that this package generates, so that they never collide with a user's.
/// </summary>
internal sealed class NamedLock
{
    /// <summary>
    /// The maximum name length. The rest of a lock name's 1,024 bytes is reserved for the suffix of a ticket: the lock
    /// that each holder or waiter of a semaphore or reader-writer lock has.
    /// </summary>
    private const int MaxLength = 960;

    /// <summary>How many characters of an invalid name are kept. Each takes at most three bytes.</summary>
    private const int MaxKeptCharacters = 256;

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

    /// <summary>Acquires the lock; null if it is still held by another at the timeout.</summary>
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
        return $"{string.Concat(name.TakeWhile(IsPlain).Take(MaxKeptCharacters))}~{hash}";
    }

    private static bool IsPlain(char letter) => letter != '~' && !char.IsControl(letter) && !char.IsSurrogate(letter);
}
