using System.Text;
using System.Xml;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using RaftCluster.Client;

namespace RaftCluster.AspNetCore.DataProtection;

/// <summary>Stores each key or revocation of a key ring in a row of its own, and never overwrites one.</summary>
internal sealed class KeyRepository(RaftClusterClient client, string prefix) : IXmlRepository
{
    private bool _foundEmpty;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        // The caller caches the ring for a day, so a stale read would hide another instance's key for that long.
        var fresh = new ReadOptions { Consistency = Consistency.Linearizable };
        var rows = BlockingCalls.Run(() => client.ListAsync(new() { Prefix = prefix }, fresh).ToListAsync().AsTask());
        _foundEmpty = rows.Count == 0;
        return rows.ConvertAll(Parse);
    }

    public void StoreElement(XElement element, string friendlyName)
    {
        // The first key is used at once. If two instances that start together each stored one, the earlier instance
        // would reject the other's cookies until its cache expires. So they compete for one row.
        var isFirst = element.Name == "key" && Interlocked.Exchange(ref _foundEmpty, false);
        var key = isFirst ? $"{prefix}first" : $"{prefix}{Guid.CreateVersion7()}";
        var xml = Encoding.UTF8.GetBytes(element.ToString(SaveOptions.DisableFormatting));
        var once = new WriteOptions
        {
            When = Precondition.Absent,
            ThrowOnRefusal = false,
            ContentType = "application/xml",
        };
        if (BlockingCalls.Run(() => client.PutAsync(key, xml, once)) is PutResult.Refused)
        {
            throw new InvalidOperationException(
                "Another instance has just created the first Data Protection key. The next attempt uses that key."
            );
        }
    }

    private static XElement Parse(Row row)
    {
        try
        {
            return XElement.Parse(row.Text);
        }
        catch (XmlException invalid)
        {
            // Skipping the row could skip a revocation.
            throw new InvalidOperationException($"The row '{row.Key}' in the key ring is not valid XML.", invalid);
        }
    }
}
