//! Tests that the causes in a stream add up to the members of its agent's view (M1).

use super::*;

type Stream = Streaming<WatchMembershipResponse>;

async fn watch(api: &TestApi, cursor: &str) -> Stream {
    api.watch_membership(WatchMembershipRequest { cursor: cursor.into(), ..<_>::default() }).await
}

/// Returns the causes of the next view event, and its cursor.
async fn next_change(stream: &mut Stream) -> (String, String) {
    loop {
        let response = next(stream).await;
        if let Some(membership::Message::View(view)) = response.message {
            return (view.transition.unwrap().summary, response.cursor);
        }
    }
}

#[tokio::test]
async fn m1_reader_gets_only_its_side_of_a_partition_at_any_agent() {
    let (near, far) = (api().await, api().await);
    let mut stream = watch(&near, "").await;
    for api in [&near, &far] {
        api.fake.install(1, &["n1", "n2"], &[]);
    }
    near.fake.install(2, &["n1"], &[1]);
    far.fake.install(3, &["n2", "n3"], &[1]);
    near.fake.learn(3, &["n2", "n3"], &[1]);
    far.fake.learn(2, &["n1"], &[1]);
    for api in [&near, &far] {
        api.fake.install(4, &["n1", "n2", "n3"], &[2, 3]);
    }
    assert_eq!(next_change(&mut stream).await.0, "n1 joined; n2 joined");
    let (change, cursor) = next_change(&mut stream).await;
    assert_eq!(change, "n2 was lost");
    for mut stream in [stream, watch(&near, &cursor).await, watch(&far, &cursor).await] {
        assert_eq!(next_change(&mut stream).await.0, "n2 came back; n3 joined");
    }
}

#[tokio::test]
async fn m1_cursor_outlives_the_history() {
    let (before, after) = (api().await, api().await);
    before.fake.install(1, &["n1", "n2"], &[]);
    let old = next(&mut watch(&before, "").await).await.cursor;
    after.fake.install(5, &["n1", "n3"], &[]);
    let mut stream = watch(&after, &old).await;
    let snapshot = next(&mut stream).await.cursor;
    for mut stream in [stream, watch(&after, &snapshot).await] {
        assert_eq!(next_change(&mut stream).await.0, "n2 was lost; n3 joined");
    }
}

#[tokio::test]
async fn m1_lagging_reader_gets_the_sum_of_the_changes() {
    let api = api_with(8, 4).await;
    api.fake.install(1, &["n1", "n2"], &[]);
    let mut stream = watch(&api, "").await;
    next(&mut stream).await;
    (2..40).for_each(|n| api.fake.install(n, &["n1", &format!("m{n}")], &[n - 1]));
    assert_eq!(next_change(&mut stream).await.0, "n2 was lost; m39 joined");
}
