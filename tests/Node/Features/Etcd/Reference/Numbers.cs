using Google.Protobuf;
using Google.Protobuf.Reflection;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>
/// Names the revisions and leases of a run as one server does. This is the one place for what may differ between two
/// servers: ids of clusters, members and leases, terms, where revisions begin, and that a lease takes a revision here.
/// </summary>
internal sealed class Numbers
{
    /// <summary>No server has such a lease.</summary>
    private const long NoLease = 1L << 40;

    private readonly List<long> _revisions = [];
    private readonly List<long> _leases = [];
    private long _newest;

    /// <param name="first">The revision before the run.</param>
    public Numbers(long first) => _revisions.Add(_newest = first);

    /// <summary>The newest revision, counted from the run's beginning.</summary>
    public int Count => _revisions.Count;

    /// <summary>The server's newest revision of rows.</summary>
    public long Last => _revisions[^1];

    /// <summary>The leases that the run was granted, as the server calls them.</summary>
    public IReadOnlyList<long> Leases => _leases;

    /// <summary>Learns from an answer.</summary>
    /// <param name="header">Its header.</param>
    /// <param name="hasWritten">Whether it changed rows.</param>
    public void Learn(ResponseHeader header, bool hasWritten)
    {
        _newest = Math.Max(_newest, header.Revision);
        if (hasWritten)
        {
            _revisions.Add(header.Revision);
        }
    }

    /// <summary>Learns of a lease.</summary>
    public void Learn(LeaseGrantResponse granted) => _leases.Add(granted.ID);

    /// <summary>A request as the server must get it.</summary>
    public T ToServer<T>(T request)
        where T : IMessage => Translate(request, ToServerRevision, ToServerLease);

    /// <summary>An answer as it would be if both servers counted alike.</summary>
    public T FromServer<T>(T answer)
        where T : IMessage
    {
        var translated = Translate(answer, FromServerRevision, FromServerLease);
        if (translated is LeaseLeasesResponse { Leases: var leases })
        {
            // etcd lists those first that end first.
            var sorted = leases.OrderBy(static lease => lease.ID).ToList();
            leases.Clear();
            leases.AddRange(sorted);
        }

        return translated;
    }

    private long ToServerRevision(FieldDescriptor field, long revision) =>
        revision <= 0 ? revision
        : revision <= Count ? _revisions[(int)revision - 1]
        : _newest + revision - Count;

    private long ToServerLease(long lease) =>
        lease <= 0 ? lease
        : lease <= _leases.Count ? _leases[(int)lease - 1]
        : NoLease + lease;

    private long FromServerRevision(FieldDescriptor field, long revision)
    {
        if (revision < 0)
        {
            return revision;
        }

        // A row has the revision of a write. Everything else may name one in between.
        var at = _revisions.BinarySearch(revision);
        return at >= 0 ? at + 1
            : field.Name is "mod_revision" or "create_revision" ? -revision
            : ~at;
    }

    private long FromServerLease(long lease) => _leases.IndexOf(lease) is var at and >= 0 ? at + 1 : lease - NoLease;

    private static T Translate<T>(T message, Func<FieldDescriptor, long, long> revision, Func<long, long> lease)
        where T : IMessage
    {
        var copy = (T)message.Descriptor.Parser.ParseFrom(message.ToByteArray());
        Change(copy, revision, lease);
        return copy;
    }

    private static void Change(IMessage message, Func<FieldDescriptor, long, long> revision, Func<long, long> lease)
    {
        foreach (var field in message.Descriptor.Fields.InDeclarationOrder())
        {
            var value = field.Accessor.GetValue(message);
            if (field.FieldType == FieldType.Message)
            {
                foreach (
                    var inner in field.IsRepeated ? ((System.Collections.IList)value).Cast<IMessage>()
                    : value is IMessage one ? [one]
                    : []
                )
                {
                    Change(inner, revision, lease);
                }
            }
            else if (value is long and not 0 && field.Name.EndsWith("revision", StringComparison.Ordinal))
            {
                field.Accessor.SetValue(message, revision(field, (long)value));
            }
            else if (
                value is long and not 0
                && (
                    field.Name == "lease"
                    || (field.Name == "ID" && message.Descriptor.Name.StartsWith("Lease", StringComparison.Ordinal))
                )
            )
            {
                field.Accessor.SetValue(message, lease((long)value));
            }
            else if (value is ulong and not 0 && message is ResponseHeader)
            {
                // Whether it is there matters, and nothing else.
                field.Accessor.SetValue(message, 1UL);
            }
            else if (field.Name == "TTL" && value is long and > 0 && message is LeaseTimeToLiveResponse)
            {
                // What is left of a lease: time passes.
                field.Accessor.SetValue(message, 1L);
            }
        }
    }
}
