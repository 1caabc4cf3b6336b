// Signs in to the console through Keycloak, creates a topic, and signs out: `node console.js BROWSER URL USER PASSWORD`.
'use strict';

const assert = require('node:assert/strict');
const { chromium } = require('playwright-core');

async function visit(page, [url, user, password]) {
  const singleSignOn = () => page.getByRole('link', { name: 'Sign in with single sign-on' }).click();
  const action = `${url}/ui/actions/create-topic?name=team.b&review=on`;
  await page.goto(action);
  await singleSignOn();
  await page.locator('#username').fill(user);
  await page.locator('#password').fill(password);
  await page.locator('#kc-login').click();
  await page.waitForURL(action);
  console.log(`signed in as ${await page.locator('.who').getAttribute('title')}`);
  await page.getByRole('button', { name: 'Create topic' }).click();
  await page.waitForURL(/done=create-topic/);
  await page.goto(`${url}/ui/topics`);
  console.log(`sees ${(await page.locator('tbody a.name').allTextContents()).join(' ')}`);

  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.waitForURL(`${url}/ui/sign-in*`);
  await page.goto(`${url}/ui/topics`);
  await singleSignOn();
  await page.locator('#password').waitFor();
  console.log('after signing out, Keycloak asks for the password again');

  await page.goto(page.url().replace('%2Fui%2Foidc%2Fcallback', '%2Fother'));
  assert.match(await page.locator('body').innerText(), /Invalid parameter: redirect_uri/);
  console.log('Keycloak rejects another return address');
}

async function main([executablePath, ...rest]) {
  const hosts = 'MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost';
  const browser = await chromium.launch({ executablePath, args: [`--host-resolver-rules=${hosts}`, '--no-proxy-server'] });
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  try {
    await visit(page, rest);
  } catch (error) {
    console.log(error, page.url(), await page.locator('body').innerText());
    process.exitCode = 1;
  }
  await browser.close();
}

main(process.argv.slice(2));
