using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Sites;

/// <summary>A response to a user.</summary>
/// <param name="Status">Its status; 0 when none came.</param>
/// <param name="Body">Its body.</param>
/// <param name="Session">Its session token; null for none.</param>
internal sealed record UserReply(int Status, string Body, string? Session);

/// <summary>Sends a user's request to any node of the site with this number.</summary>
internal delegate Task<UserReply> SendAsUser(int site, string method, string target, string? body, string? session);

/// <summary>
/// Users who post to one thread, read it, and move between sites with their session tokens. Each post is a new row
/// that names all posts which its writer knew, so a list of the thread shows whether a promise is broken. The
/// simulation runs this class too.
/// </summary>
/// <param name="table">A table that all sites share.</param>
/// <param name="sites">How many sites there are.</param>
/// <param name="send">Sends a request.</param>
internal sealed class MovingUsers(string table, int sites, SendAsUser send)
{
    private const int PostsInThread = 24;

    private readonly ConcurrentQueue<Violation> _violations = new();
    private int _posts;
    private int _readsAfterMoves;

    /// <summary>The posts up to this number may have gone down with their site.</summary>
    private int _forgivenUpTo;

    public IReadOnlyCollection<Violation> Violations => _violations;

    /// <summary>How many lists were checked whose user had just come from another site.</summary>
    public int ReadsAfterMoves => _readsAfterMoves;

    /// <summary>Whether a site may have lost writes, so that nothing is promised.</summary>
    public Func<bool> IsInDoubt { get; init; } = static () => false;

    /// <summary>Begins a new thread, after a time of doubt.</summary>
    public void Forgive() => _forgivenUpTo = _posts = ((_posts / PostsInThread) + 1) * PostsInThread;

    /// <summary>Makes one request of a user, often at another site than her last.</summary>
    public async Task StepAsync(MovingUser user, Random chance)
    {
        var site = chance.Next(3) == 0 ? user.Site : chance.Next(sites);
        if (chance.Next(3) > 0 || user.OnlyReads)
        {
            await ReadAsync(user, site, chance.Next(2) == 0 ? "session" : "linearizable");
        }
        else if (await PostAsync(user, site))
        {
            // Her own reads would wait for what the post has not waited for.
            await ReadAsync(new MovingUser("a stranger") { Site = site }, site, "linearizable");
        }
    }

    /// <summary>Lists the newest thread, and checks it.</summary>
    /// <returns>Whether the site has responded with it.</returns>
    public async Task<bool> ReadAsync(MovingUser user, int site, string consistency)
    {
        var (thread, hasMoved) = (Volatile.Read(ref _posts) / PostsInThread, site != user.Site);
        var target = $"/v1/tables/{table}/rows?prefix=thread{thread}-&consistency={consistency}";
        if (await SendAsync(user, site, "GET", target, body: null) is not { Status: 200 } reply)
        {
            return false;
        }

        var posts = JsonElement
            .Parse(reply.Body)
            .GetProperty("items")
            .EnumerateArray()
            .Select(static item => item.GetProperty("value"))
            .ToDictionary(
                static post => post.GetProperty("v").GetInt32(),
                static post => post.GetProperty("after").EnumerateArray().Select(static id => id.GetInt32())
            );
        if (!IsInDoubt() && thread * PostsInThread >= _forgivenUpTo)
        {
            Interlocked.Add(ref _readsAfterMoves, hasMoved ? 1 : 0);
            Require(Promise.ReadYourWrites, user.Written, "which she has written");
            Require(Promise.MonotonicReads, user.Read.Except(user.Written), "which she has read");
            foreach (var (post, after) in posts)
            {
                Require(Promise.ConsistentPrefix, after, $"which the writer of post {post} knew");
            }
        }

        user.Read.UnionWith(posts.Keys);
        return true;

        void Require(Promise promise, IEnumerable<int> known, string why)
        {
            foreach (var post in known.Where(post => post / PostsInThread == thread && !posts.ContainsKey(post)))
            {
                var found = $"[{string.Join(' ', posts.Keys.Order())}]";
                _violations.Enqueue(new(promise, $"{user.Name} at site {site + 1}", $"post {post}, {why}", found));
            }
        }
    }

    private async Task<bool> PostAsync(MovingUser user, int site)
    {
        var post = Interlocked.Increment(ref _posts);
        var thread = post / PostsInThread;
        user.Written.RemoveWhere(earlier => earlier / PostsInThread < thread);
        user.Read.RemoveWhere(earlier => earlier / PostsInThread < thread);
        var body = $$"""{"v":{{post}},"after":[{{string.Join(',', user.Written.Union(user.Read).Order())}}]}""";
        var reply = await SendAsync(user, site, "PUT", $"/v1/tables/{table}/rows/thread{thread}-{post}", body);
        return reply.Status == 201 && user.Written.Add(post);
    }

    /// <summary>She keeps the token of every response, as a cookie does, so an error must not weaken it.</summary>
    private async Task<UserReply> SendAsync(MovingUser user, int site, string method, string target, string? body)
    {
        var reply = await send(site, method, target, body, user.Session);
        if (reply.Status == 400 && !IsInDoubt())
        {
            _violations.Enqueue(
                new(Promise.SessionsGoForward, $"{user.Name} at site {site + 1}", "a valid token", reply.Body)
            );
        }

        user.Session = reply.Session ?? user.Session;
        user.Site = reply.Status is 200 or 201 ? site : user.Site;
        return reply;
    }
}

/// <summary>One of the <see cref="MovingUsers"/>. She makes one request at a time.</summary>
internal sealed record MovingUser(string Name)
{
    /// <summary>A post's token covers her earlier reads too, which would hide a read that adds nothing.</summary>
    public bool OnlyReads { get; init; }

    public int Site { get; set; }

    public string? Session { get; set; }

    public HashSet<int> Written { get; } = [];

    public HashSet<int> Read { get; } = [];
}
